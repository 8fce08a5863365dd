{{- if (.Values.grafana).enabled }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-dashboard
  labels: {{- include "eunoe.labels" . | nindent 4 }}
    {{- merge (dict) (.Values.grafana.labels | default dict) (dict "grafana_dashboard" "1") | toYaml | nindent 4 }}
  {{- with .Values.grafana.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
data:
  eunoe.json: {{ include "eunoe.file" (list . "dashboard.json") | quote }}
{{- end }}
