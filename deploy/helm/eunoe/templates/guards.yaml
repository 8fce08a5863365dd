# Evict one node at a time: a three-node cluster tolerates one failure.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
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
