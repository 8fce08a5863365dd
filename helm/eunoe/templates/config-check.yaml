{{- $hooks := .Values.hooks | default dict }}
{{- if dig "checkConfig" true $hooks }}
{{- /* On a first install, an account that the chart creates does not exist yet. */}}
{{- $account := include "eunoe.serviceAccount" . }}
{{- if (.Values.serviceAccount).create }}
  {{- $account = (include "eunoe.lookup" (list "ServiceAccount" .Release.Namespace $account) | fromJson).metadata | default dict | dig "name" "" }}
{{- end }}
# A copy of the new configuration. Running pods see it only after all checks have passed.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-check
  labels: {{- include "eunoe.hookLabels" (list . "check") | nindent 4 }}
  annotations: {{- include "eunoe.hook" (list "pre-install,pre-upgrade" -1 "PreSync") | nindent 4 }}
data: {{- include "eunoe.configFiles" . }}
{{- range .Values.nodes }}
---
# One job per node, scheduled like that node, so that its key reaches no other site.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "eunoe.node" (list $ .) }}-check
  labels: {{- include "eunoe.hookLabels" (list $ "check") | nindent 4 }}
  annotations: {{- include "eunoe.hook" (list "pre-install,pre-upgrade" 0 "PreSync") | nindent 4 }}
    {{- include "eunoe.hookLogs" $ | nindent 4 }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ $hooks.timeoutSeconds | default 240 | int }}
  template:
    metadata:
      labels: {{- include "eunoe.hookLabels" (list $ "check") | nindent 8 }}
        {{- include "eunoe.podMetadata" $ | nindent 6 }}
    spec:
      restartPolicy: Never
      {{- with $account }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      {{- include "eunoe.pod" (list $ .) | nindent 6 }}
      {{- with include "eunoe.nodeAffinity" (list $ .) | fromYaml }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      {{- if include "eunoe.automated" $ }}
      initContainers:
        - {{ include "eunoe.configure" (list $ list) | indent 10 | trim }}
      {{- end }}
      containers:
        - name: check-config
          args: [check-config, --config, /etc/eunoe/eunoed.toml]
          resources: {{- include "eunoe.jobResources" $ | nindent 12 }}
          {{- include "eunoe.nodeContainer" (list $) | nindent 10 }}
      volumes:
        {{- include "eunoe.volumes" (list $ . (printf "%s-check" $.Release.Name)) | nindent 8 }}
{{- end }}
{{- end }}
