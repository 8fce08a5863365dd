# Evict one node at a time, and never one that the majority needs. With `maxUnavailable`, Kubernetes would count
# only the StatefulSets that have pods, and allow an eviction while another node is scaled to zero.
{{- $count := len .Values.nodes }}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
spec:
  {{- if kindIs "invalid" (.Values.podDisruptionBudget).minAvailable }}
  minAvailable: {{ max (sub $count 1) (include "eunoe.majority" $count) }}
  {{- else }}
  minAvailable: {{ .Values.podDisruptionBudget.minAvailable }}
  {{- end }}
  selector:
    matchLabels: {{- include "eunoe.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "eunoe.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "eunoe.selector" . | nindent 14 }}
      ports: [{port: client}, {port: peer}]
    - from:
        - podSelector:
            matchLabels: {{- include "eunoe.hookLabels" (list . "test") | nindent 14 }}
        - podSelector:
            matchLabels: {{- include "eunoe.hookLabels" (list . "job") | nindent 14 }}
      ports: [{port: client}, {port: admin}]
    {{- if (.Values.console).enabled }}
    - from:
        - podSelector:
            matchLabels: {{- include "eunoe.hookLabels" (list . "console") | nindent 14 }}
      ports: [{port: client}]
    {{- end }}
    {{- /* Omit the rule if its list is empty: an empty `from` allows all sources. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports: [{port: client}]
    {{- end }}
    {{- with .Values.networkPolicy.metrics }}
    - from: {{- toYaml . | nindent 8 }}
      ports: [{port: admin}]
    {{- end }}
{{- end }}
