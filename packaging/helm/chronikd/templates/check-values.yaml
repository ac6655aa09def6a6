{{- /* Renders nothing. It refuses the values that the schema cannot. */}}
{{- $name := include "chronikd.name" . }}
{{- if not (regexMatch "^[a-z][-a-z0-9]{0,49}$" $name) }}
  {{- fail (print "fullnameOverride: set it, since " $name " cannot name the services: a letter, "
        "then at most 49 letters, digits and dashes") }}
{{- end }}

{{- with .Values.external }}
  {{- if and .enabled (ne .type "NodePort") (not (contains "{index}" .host)) }}
    {{- fail "external.host: each node needs a name of its own, as in kafka-{index}.example.com" }}
  {{- end }}
  {{- if and .tlsSecret (not $.Values.secure) }}
    {{- fail "external.tlsSecret: there is no TLS with secure=false" }}
  {{- end }}
  {{- if and .sourceRanges (ne .type "LoadBalancer") }}
    {{- fail "external.sourceRanges: only a LoadBalancer enforces them" }}
  {{- end }}
{{- end }}

{{- with .Values.bucket }}
  {{- if and (not .url) (or .region .credentialsSecret .restore) }}
    {{- fail "bucket.url: the other values of bucket need it" }}
  {{- end }}
{{- end }}

{{- if and .Values.prometheus.rules (not (fromYaml .Values.prometheus.rules).groups) }}
  {{- fail "prometheus.rules: use --set-file with the output of `chronikctl generate alerts`" }}
{{- end }}
{{- if and .Values.serviceAccount.annotations (not .Values.serviceAccount.create) }}
  {{- fail "serviceAccount.annotations: they need serviceAccount.create=true" }}
{{- end }}
{{- if hasKey (.Values.podLabels | default dict) "app" }}
  {{- fail "podLabels.app: the chart selects its pods by this label" }}
{{- end }}
