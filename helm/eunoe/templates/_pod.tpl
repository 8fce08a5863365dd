{{/* What the pods of nodes and of hooks have in common. */}}

{{/* Continues a pod's `labels` with the user's, and adds `annotations`. */}}
{{- define "eunoe.podMetadata" -}}
{{- with .Values.podLabels }}
{{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.podAnnotations }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{/* Arguments: (list $ node). */}}
{{- define "eunoe.pod" -}}
{{- $values := (index . 0).Values -}}
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  # Avoid loosening file permissions on each mount: root key shares must stay private.
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with $values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- with include "eunoe.nodeSelector" . | fromYaml }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with $values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "eunoe.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* All volumes except the data. Arguments: (list $ node configMapName). */}}
{{- define "eunoe.volumes" -}}
# Kubernetes updates renewed certificates in this volume, and the node reloads them.
- name: config
  projected:
    defaultMode: 0440
    sources:
      - configMap:
          name: {{ index . 2 }}
          items: [{key: node-{{ (index . 1).id }}.toml, path: eunoed.toml}]
      - secret:
          name: {{ include "eunoe.node" . }}
          items:
            - {key: ca.crt, path: ca.crt}
            - {key: tls.crt, path: tls.crt}
            - {key: tls.key, path: tls.key}
{{- with (index . 0).Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}
