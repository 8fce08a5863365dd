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
{{- $account := printf "%s-hooks" .Release.Name }}
{{- /* Argo CD deletes hooks only when the whole sync has ended. */}}
{{- $annotations := include "eunoe.hook" (list (printf "%s,%s" $before $after) -3 "PreSync") | fromYaml }}
{{- $_ := set $annotations "argocd.argoproj.io/hook-delete-policy" "BeforeHookCreation,HookSucceeded,HookFailed" }}
# These rights exist only while the jobs run.
{{ include "eunoe.account" (list . $account $annotations (include "eunoe.hookRules" . | fromYamlArray)) }}
{{- if include "eunoe.labelsVolumes" . }}
{{- $name := printf "eunoe:%s:%s" .Release.Namespace $account }}
{{- $metadata := dict "name" $name "labels" (include "eunoe.hookLabels" (list . "job") | fromYaml) "annotations" $annotations }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {{- toYaml $metadata | nindent 2 }}
rules: [{apiGroups: [""], resources: [persistentvolumes], verbs: [patch]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ quote $name }}}
subjects: [{kind: ServiceAccount, name: {{ $account }}, namespace: {{ .Release.Namespace | quote }}}]
{{- end }}
{{- /*
The configuration checks have the weight 0. Argo CD starts PostSync only when all pods are ready, and a new or broken
one needs `finish` for that, so `finish` runs in the wave of the StatefulSets.
*/}}
{{- range list (list "prepare" $before -2 "PreSync") (list "resize" $before 1 "PreSync") (list "finish" $after 0 "Sync") }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ index . 0 }}
  labels: {{- include "eunoe.hookLabels" (list $ "job") | nindent 4 }}
  annotations: {{- include "eunoe.hook" (rest .) | nindent 4 }}
    {{- include "eunoe.hookLogs" $ | nindent 4 }}
spec:
  backoffLimit: 0
  {{- if eq (index . 0) "prepare" }}
  # The first job also finds an image that cannot be pulled. The others limit each of their steps.
  activeDeadlineSeconds: {{ ($.Values.hooks).timeoutSeconds | default 240 | int }}
  {{- end }}
  template: {{- include "eunoe.stepPod" (list $ $account (index . 0)) | nindent 4 }}
{{- end }}
{{- end }}
