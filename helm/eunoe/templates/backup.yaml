{{- define "eunoe.operatorCommand" -}}
{{ include "eunoe.command" . }}
env: [{name: EUNOE_CONTEXT, value: /etc/eunoe/context.toml}]
volumeMounts: [{name: operator, mountPath: /etc/eunoe, readOnly: true}]
{{- end }}

{{- with (.Values.backup).schedule }}
{{- $backup := $.Values.backup }}
# The nodes write the backup. This job only asks for it, so it needs no access to the destination.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $.Release.Name }}-backup
  labels: {{- include "eunoe.hookLabels" (list $ "job") | nindent 4 }}
spec:
  schedule: {{ quote . }}
  concurrencyPolicy: Forbid
  successfulJobsHistoryLimit: 1
  jobTemplate:
    spec:
      backoffLimit: 2
      activeDeadlineSeconds: 86400
      template: {{- include "eunoe.jobPod" (list $ "") | nindent 8 }}
          # Each container starts only if the one before it succeeded.
          initContainers:
            - {{ include "eunoe.operatorCommand" (list $ "backup" (list "cluster" "backup")) | indent 14 | trim }}
            {{- if $backup.drill }}
            - {{ include "eunoe.operatorCommand" (list $ "drill" (list "cluster" "drill" "restore")) | indent 14 | trim }}
            {{- end }}
          containers:
            {{- $prune := list "cluster" "backups" "prune" "--keep" ($backup.keep | default 14 | int | toString) }}
            - {{ include "eunoe.operatorCommand" (list $ "prune" $prune) | indent 14 | trim }}
          volumes:
            - name: operator
              secret: {secretName: {{ include "eunoe.operatorSecret" $ }}, defaultMode: 0440}
{{- end }}
