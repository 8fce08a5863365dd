{{- if include "eunoe.checksMachine" . }}
{{- $name := printf "eunoe:%s:%s" .Release.Namespace .Release.Name }}
# Lets a pod read its machine's region. Only the init container has the token.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ $name | quote }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
rules: [{apiGroups: [""], resources: [nodes], verbs: [get]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ $name | quote }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name | quote }}}
subjects:
  - kind: ServiceAccount
    name: {{ include "eunoe.serviceAccount" . | default "default" | quote }}
    namespace: {{ .Release.Namespace | quote }}
{{- end }}
