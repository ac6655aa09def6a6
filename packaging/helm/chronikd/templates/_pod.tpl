{{/* The parts that a node's pod and the preflight job share. None depends on `replicas`, so that
scaling restarts no node. */}}

{{- define "chronikd.podSpec" -}}
enableServiceLinks: false # variables that would look like settings
automountServiceAccountToken: false
securityContext: {{- toYaml .Values.podSecurityContext | nindent 2 }}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- range $field, $value := pick .Values "nodeSelector" "tolerations" "priorityClassName" }}
{{- if $value }}
{{ toYaml (dict $field $value) }}
{{- end }}
{{- end }}
{{- end }}

{{- define "chronikd.container" -}}
image: {{ include "chronikd.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* Runs a file of scripts/, given as (list $ NAME). It is inline, since a hook runs before the
release's config maps exist. */}}
{{- define "chronikd.command" -}}
command:
  - sh
  - -c
  - | {{- (first .).Files.Get (print "scripts/" (last .)) | trim | nindent 4 }}
  - {{ last . }}
{{- end }}

{{- define "chronikd.volumes" -}}
- {name: run, emptyDir: {medium: Memory, sizeLimit: 64Mi}}
{{- if and .Values.external.enabled .Values.external.tlsSecret }}
- {name: tls, secret: {secretName: {{ quote .Values.external.tlsSecret }}}}
{{- end }}
{{- with .Values.volumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "chronikd.volumeMounts" -}}
- {name: run, mountPath: /run/chronikd}
{{- if and .Values.external.enabled .Values.external.tlsSecret }}
- {name: tls, mountPath: /etc/chronikd/tls, readOnly: true}
{{- end }}
{{- with .Values.volumeMounts }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{/* The end of `env`, and `envFrom`. POD, INDEX and ADMIN_PASSWORD are defined before it. */}}
{{- define "chronikd.env" }}
  - name: NAMESPACE
    valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
  {{- if and .Values.external.enabled (eq .Values.external.type "NodePort") }}
  - name: HOST_IP
    valueFrom: {fieldRef: {fieldPath: status.hostIP}}
  - name: FIRST_NODE_PORT
    value: {{ quote .Values.external.firstNodePort }}
  {{- end }}
  {{- range $setting, $value := include "chronikd.settings" . | fromYaml }}
  {{- $variable := trimPrefix "chronik." $setting | replace "_" "__" | replace "-" "___" }}
  - name: CHRONIKD_{{ replace "." "_" $variable | upper }}
    value: {{ quote $value }}
  {{- end }}
  {{- with .Values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- with .Values.bucket.credentialsSecret }}
envFrom:
  - secretRef: {name: {{ quote . }}}
{{- end }}
{{- end }}
