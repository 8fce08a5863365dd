{{- define "eunoe.hookRules" -}}
- {apiGroups: [""], resources: [secrets], verbs: [get, create, patch, delete]}
- {apiGroups: [""], resources: [configmaps], verbs: [get, create, patch]}
- {apiGroups: [""], resources: [pods], verbs: [get, list, patch, delete]}
- {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, patch]}
- {apiGroups: [""], resources: [services], verbs: [delete]}
- {apiGroups: [apps], resources: [statefulsets], verbs: [get, list, delete]}
- {apiGroups: [batch], resources: [jobs], verbs: [list, delete]}
{{- if (.Values.certManager).issuerRef }}
- {apiGroups: [cert-manager.io], resources: [certificates], verbs: [get, create, patch, delete]}
{{- end }}
{{- end }}

{{- if include "eunoe.automated" . }}
{{- $before := "pre-install,pre-upgrade,pre-rollback" }}
{{- $after := "post-install,post-upgrade,post-rollback" }}
{{- $deletion := "before-hook-creation,hook-succeeded" }}
{{- $account := printf "%s-hooks" .Release.Name }}
{{- $annotations := dict "helm.sh/hook" (printf "%s,%s" $before $after) "helm.sh/hook-weight" "-3" "helm.sh/hook-delete-policy" $deletion }}
# These rights exist only while Helm runs the jobs.
{{ include "eunoe.account" (list . $account $annotations (include "eunoe.hookRules" . | fromYamlArray)) }}
{{- /* The configuration checks have the weight 0. */}}
{{- range list (list "prepare" $before "-2") (list "resize" $before "1") (list "finish" $after "0") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ index . 0 }}
  labels: {{- include "eunoe.hookLabels" (list $ "job") | nindent 4 }}
  annotations:
    helm.sh/hook: {{ index . 1 }}
    helm.sh/hook-weight: {{ index . 2 | quote }}
    helm.sh/hook-delete-policy: {{ $deletion }}
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  {{- if eq (index . 0) "prepare" }}
  # The first job also finds an image that cannot be pulled. The others limit each of their steps.
  activeDeadlineSeconds: {{ ($.Values.hooks).timeoutSeconds | default 240 | int }}
  {{- end }}
  template: {{- include "eunoe.stepPod" (list $ $account (index . 0)) | nindent 4 }}
{{- end }}
{{- end }}
