apiVersion: v1
kind: ConfigMap
metadata: {{- include "eunoe.configFiles" . }}
