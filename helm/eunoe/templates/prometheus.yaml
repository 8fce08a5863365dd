{{- if .Values.prometheus.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
    {{- with .Values.prometheus.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # The alert rules expect the job name `eunoe`.
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "eunoe.selector" . | nindent 6 }}
      eunoe/all: "true"
  endpoints:
    - {port: admin, interval: 15s}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
    {{- with .Values.prometheus.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec: {{- include "eunoe.file" (list . "eunoe.rules.yml") | nindent 2 }}
    # A missing pod is not a scrape target, and the node exporter does not report pod volumes.
    - name: eunoe-kubernetes
      rules:
        - alert: EunoeNodeMissing
          expr: {{ len .Values.nodes }} - (count(up{job="eunoe", namespace={{ .Release.Namespace | quote }}} == 1) or vector(0)) > 0
          for: 2m
          labels: {severity: warning}
          annotations:
            summary: "Nodes missing or not responding: {{ `{{ $value }}` }}. See EunoeNodeDown."
        - alert: EunoeVolumeFills
          expr: >
            kubelet_volume_stats_available_bytes{namespace={{ .Release.Namespace | quote }}, persistentvolumeclaim=~"data-{{ .Release.Name }}-.+"}
            < 0.2 * kubelet_volume_stats_capacity_bytes
          for: 5m
          labels: {severity: warning}
          annotations:
            summary: "Less than 20% of a node's volume is free. See EunoeDiskFills."
{{- end }}
