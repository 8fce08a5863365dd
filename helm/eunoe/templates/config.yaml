apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
  annotations:
    # Argo CD does not compare hooks, so it would miss a value that only the jobs read.
    eunoe/jobs: {{ include "eunoe.release" . | sha256sum | trunc 16 | quote }}
data: {{- include "eunoe.configFiles" . }}
