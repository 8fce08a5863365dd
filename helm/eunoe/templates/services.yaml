{{- $service := .Values.service | default dict }}
{{- $external := ne ($service.type | default "ClusterIP") "ClusterIP" }}
{{- range concat .Values.nodes ((.Values.restore).from | default list) }}
---
# Addresses one node even while it is not ready, because it needs its peers to become ready. The cluster IP
# outlives the pod, so a restart waits for no DNS cache. A Service that was created headless stays headless.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "eunoe.node" (list $ .) }}
  labels: {{- include "eunoe.labels" $ | nindent 4 }}
spec:
  publishNotReadyAddresses: true
  selector: {{- include "eunoe.selector" $ | nindent 4 }}
    eunoe/node: {{ .id | quote }}
  ports:
    - {name: client, port: 7400, targetPort: client}
    - {name: peer, port: 7401, targetPort: peer}
    - {name: admin, port: 7402, targetPort: admin}
{{- end }}
---
# Addresses all ready nodes, for metrics and for clients that do not know a specific node yet.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
    eunoe/all: "true"
  {{- if and $service.annotations (not $external) }}
  annotations: {{- toYaml $service.annotations | nindent 4 }}
  {{- end }}
spec:
  selector: {{- include "eunoe.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 7400, targetPort: client}
    - {name: admin, port: 7402, targetPort: admin}
{{- if $external }}
---
# A separate service, so that the admin port, which is plain HTTP, stays inside Kubernetes.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-external
  labels: {{- include "eunoe.labels" . | nindent 4 }}
  {{- with $service.annotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ $service.type }}
  {{- with $service.loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{- toYaml . | nindent 4 }}
  {{- end }}
  selector: {{- include "eunoe.selector" . | nindent 4 }}
  ports:
    - {name: client, port: 7400, targetPort: client}
{{- end }}
