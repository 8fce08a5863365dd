{{- if (.Values.serviceAccount).create }}
# The nodes' identity towards a cloud provider. In Kubernetes it may only read Node objects.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "eunoe.serviceAccount" . | quote }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
{{- end }}
