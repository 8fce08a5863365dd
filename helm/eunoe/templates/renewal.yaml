{{- if not (or (include "eunoe.ownCertificates" .) (.Values.certManager).issuerRef) }}
{{- $name := printf "%s-renewal" .Release.Name }}
{{- $secrets := list (printf "%s-operator" .Release.Name) }}
{{- range .Values.nodes }}{{ $secrets = append $secrets (include "eunoe.node" (list $ .)) }}{{ end }}
{{- range include "eunoe.clients" . | fromJsonArray }}{{ $secrets = append $secrets (printf "%s-client-%s" $.Release.Name .name) }}{{ end }}
{{- $rules := list
  (dict "apiGroups" (list "") "resources" (list "secrets") "resourceNames" $secrets "verbs" (list "get" "patch"))
  (dict "apiGroups" (list "") "resources" (list "secrets") "resourceNames" (list (printf "%s-ca" .Release.Name)) "verbs" (list "get"))
  (dict "apiGroups" (list "") "resources" (list "configmaps") "resourceNames" (list (printf "%s-cluster" .Release.Name)) "verbs" (list "get"))
}}
{{ include "eunoe.account" (list . $name dict $rules) }}
---
# Certificates last 30 days, so this job can fail for four weeks before one expires.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}
  labels: {{- include "eunoe.hookLabels" (list . "job") | nindent 4 }}
spec:
  schedule: {{ (.Values.automation).renewalSchedule | default "17 2 * * *" | quote }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 3600
      template: {{- include "eunoe.stepPod" (list . $name "renew") | nindent 8 }}
{{- end }}
