{{- if (.Values.console).enabled }}
{{- $name := include "chronikd.name" . }}
{{- $console := .Values.console }}
{{- $domain := print $name "." .Release.Namespace ".svc" }}
{{- if eq .Values.secure (not (empty $console.noLogin)) }}
  {{- fail "console.noLogin must be true with secure=false, and only then: everyone who reaches that console can use the cluster" }}
{{- end }}
{{- if and .Values.secure (not $console.authority) }}
  {{- fail (printf "console.authority is missing: save `kubectl exec %s-0 -- cat /var/lib/chronikd/authority.pem`, and pass the file with --set-file" $name) }}
{{- end }}
{{- if and .Values.secure (not $console.tlsSecret) (not $console.plainHttp) }}
  {{- fail "console.tlsSecret is missing; set console.plainHttp=true if an ingress provides TLS" }}
{{- end }}
{{- $oidc := $console.oidc | default dict }}
{{- if or $oidc.issuer $oidc.clientId }}
  {{- if not (and .Values.secure $oidc.issuer $oidc.clientId $oidc.redirectUri) }}
    {{- fail "single sign-on needs secure=true, and issuer, clientId and redirectUri under console.oidc" }}
  {{- end }}
{{- end }}
{{- $labels := $console.podLabels | default dict }}
{{- if hasKey $labels "app" }}
  {{- fail "console.podLabels.app: the chart selects its pods by this label" }}
{{- end }}
{{- $env := $console.env | default list }}
{{- if and $oidc.issuer $oidc.clientSecret }}
  {{- $source := dict "secretKeyRef" (dict "name" $oidc.clientSecret "key" "client-secret") }}
  {{- $env = prepend $env (dict "name" "OIDC_CLIENT_SECRET" "valueFrom" $source) }}
{{- end }}
{{- $parameters := list }}
{{- range $key, $value := $oidc.parameters }}
  {{- $parameters = append $parameters (print (urlquery $key) "=" (urlquery $value)) }}
{{- end }}
{{- $brokers := list }}
{{- $registries := list }}
{{- range until 3 }}
  {{- $host := printf "%s-%d.%s" $name . $domain }}
  {{- $brokers = append $brokers (print $host ":9092") }}
  {{- $registries = append $registries (print ($.Values.secure | ternary "https" "http") "://" $host ":8081") }}
{{- end }}
{{- $scheme := empty $console.tlsSecret | ternary "http" "https" -}}
# The console's pod has no credentials for the cluster: each visitor logs in.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-console
  labels: {app: {{ $name }}-console}
data:
  console.properties: |
    bootstrap.servers={{ join "," $brokers }}
    {{- with $console.httpProxy }}
    chronik.http.proxy={{ . }}
    {{- end }}
    {{- if .Values.registry.enabled }}
    schema.registry.url={{ join "," $registries }}
    basic.auth.credentials.source=SASL_INHERIT
    {{- end }}
    {{- if .Values.secure }}
    security.protocol=SASL_SSL
    ssl.truststore.location=/etc/chronikd/console/authority.pem
    {{- if $oidc.issuer }}
    console.oidc.issuer={{ $oidc.issuer }}
    console.oidc.client.id={{ $oidc.clientId }}
    console.oidc.redirect.uri={{ $oidc.redirectUri }}
    console.oidc.scope={{ $oidc.scope }}
    console.oidc.parameters={{ join "&" $parameters }}
    sasl.oauthbearer.sub.claim.name={{ $oidc.userClaim }}
    {{- with $oidc.token }}
    console.oidc.token={{ . }}
    {{- end }}
    {{- with $oidc.logoutUrl }}
    console.oidc.logout.url={{ . }}
    {{- end }}
    {{- if $oidc.clientSecret }}
    config.providers=env
    config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider
    console.oidc.client.secret=${env:OIDC_CLIENT_SECRET}
    {{- end }}
    {{- with $oidc.authority }}
    console.oidc.ssl.truststore.location=/etc/chronikd/console/provider.pem
  provider.pem: {{ quote . }}
    {{- end }}
    {{- end }}
  authority.pem: {{ quote $console.authority }}
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}-console
  labels: {app: {{ $name }}-console}
spec:
  # Sessions are in the memory of one process.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {app: {{ $name }}-console}
  template:
    metadata:
      labels: {{ merge (dict "app" (print $name "-console")) $labels | toJson }}
      {{- $checksum := list $console.authority $console.httpProxy .Values.registry $oidc | toJson | sha256sum }}
      annotations: {{ merge (dict "checksum/profile" $checksum) ($console.podAnnotations | default dict) | toJson }}
    spec:
      {{- include "chronikd.podSpec" . | nindent 6 }}
      containers:
        - name: console
          {{- include "chronikd.container" . | nindent 10 }}
          command:
            - chronikctl
            - console
            - --listen=0.0.0.0:8080
            - --command-config=/etc/chronikd/console/console.properties
            {{- if $console.tlsSecret }}
            - --tls-cert=/etc/chronikd/tls/tls.crt
            - --tls-key=/etc/chronikd/tls/tls.key
            {{- else }}
            - --plain-http
            {{- end }}
            {{- if $console.noLogin }}
            - --no-login
            {{- end }}
            {{- if $console.readOnly }}
            - --read-only
            {{- end }}
            {{- with $console.hostNames }}
            - --host-names={{ join "," . }}
            {{- end }}
            {{- with $console.trustedProxies }}
            - {{ print "--trusted-proxies=" (join "," .) | quote }}
            {{- end }}
            {{- with $console.sessionIdle }}
            - --session-idle={{ . }}
            {{- end }}
            {{- with $console.sessionLifetime }}
            - --session-lifetime={{ . }}
            {{- end }}
          {{- with $env }}
          env: {{ toJson . }}
          {{- end }}
          ports: [{name: console, containerPort: 8080}]
          readinessProbe:
            httpGet: {path: /, port: console, scheme: {{ upper $scheme }}}
          resources: {{ $console.resources | default dict | toJson }}
          volumeMounts:
            - {name: profile, mountPath: /etc/chronikd/console, readOnly: true}
            {{- if $console.tlsSecret }}
            - {name: tls, mountPath: /etc/chronikd/tls, readOnly: true}
            {{- end }}
      volumes:
        - {name: profile, configMap: {name: {{ $name }}-console}}
        {{- with $console.tlsSecret }}
        - {name: tls, secret: {secretName: {{ quote . }}}}
        {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-console
  labels: {app: {{ $name }}-console}
spec:
  selector: {app: {{ $name }}-console}
  ports: [{name: {{ $scheme }}, port: 8080, targetPort: console}]
{{- if and .Values.networkPolicy.enabled .Values.networkPolicy.clients }}
---
# The console reaches the nodes like any client.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-from-console
  labels: {app: {{ $name }}-console}
spec:
  podSelector:
    matchLabels: {app: {{ $name }}}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 9092}, {port: 8081}]
      from:
        - podSelector:
            matchLabels: {app: {{ $name }}-console}
---
# The console must not open the cluster to peers that are no clients.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ $name }}-console
  labels: {app: {{ $name }}-console}
spec:
  podSelector:
    matchLabels: {app: {{ $name }}-console}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 8080}]
      from: {{ toJson .Values.networkPolicy.clients }}
{{- end }}
{{- end }}
