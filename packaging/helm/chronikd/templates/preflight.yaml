{{- /* A job, since Helm renders no template for a rollback, and only the image knows its settings. */}}
{{- if .Values.preflight }}
{{- $name := include "chronikd.name" . }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-preflight
  annotations:
    helm.sh/hook: pre-install,pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {app: {{ $name }}-preflight}
    spec:
      restartPolicy: Never
      {{- include "chronikd.podSpec" . | nindent 6 }}
      containers:
        - name: settings
          {{- include "chronikd.container" . | nindent 10 }}
          {{- include "chronikd.command" (list . "start") | nindent 10 }}
          args: [--strict, --check-config]
          resources:
            requests: {cpu: 50m, memory: 32Mi}
            limits: {{ (.Values.resources).limits | default dict | toJson }}
          volumeMounts: {{- include "chronikd.volumeMounts" . | nindent 12 }}
          env:
            - {name: POD, value: {{ $name }}-0}
            - {name: INDEX, value: "0"}
            - {name: CHRONIKD_NODE_ID, value: "0"}
            - {name: CHRONIKD_CLUSTER_SECRET, value: only for the check of the settings}
            - {name: ADMIN_PASSWORD, value: unused}
            # EKS names its endpoint only in the pods of the nodes' service account.
            - {name: AWS_CONTAINER_CREDENTIALS_RELATIVE_URI, value: /unused}
          {{- include "chronikd.env" . | trimPrefix "\n" | nindent 10 }}
        - name: replicas
          {{- include "chronikd.container" . | nindent 10 }}
          {{- include "chronikd.command" (list . "check-replicas") | nindent 10 }}
          args: [{{ $name }}, {{ quote .Release.Namespace }}, {{ quote .Values.replicas }}]
          resources:
            requests: {cpu: 50m, memory: 32Mi}
            limits: {cpu: 500m, memory: 32Mi}
      volumes: {{- include "chronikd.volumes" . | nindent 8 }}
{{- end }}
