{{- /* Pod 0 watches this file, so a change restarts no node. */}}
{{- with (.Values.apply).file }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "chronikd.name" $ }}-apply
  labels: {app: {{ include "chronikd.name" $ }}}
data:
  resources.yaml: {{ quote . }}
{{- end }}
