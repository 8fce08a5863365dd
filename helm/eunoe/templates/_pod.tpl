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

{{/* The same for a pod that mounts a node's volume, which Velero must skip: a copy of a vault would undo erasures. */}}
{{- define "eunoe.dataPodMetadata" -}}
{{- $key := "backup.velero.io/backup-volumes-excludes" }}
{{- $annotations := deepCopy (.Values.podAnnotations | default dict) }}
{{- $excluded := append (get $annotations $key | splitList ",") "data" | compact | uniq }}
{{- $_ := set $annotations $key (join "," $excluded) }}
{{- include "eunoe.podMetadata" (dict "Values" (dict "podLabels" .Values.podLabels "podAnnotations" $annotations)) }}
{{- end }}

{{/* Arguments: (list $ node). */}}
{{- define "eunoe.pod" -}}
{{- $values := (index . 0).Values -}}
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

{{/* What every container that runs `eunoed` has. It ends with the list of mounts. Arguments: (list $ [variable]). */}}
{{- define "eunoe.nodeContainer" -}}
{{- $root := index . 0 -}}
{{ include "eunoe.container" $root }}
terminationMessagePolicy: FallbackToLogsOnError
{{- with concat ($root.Values.extraEnv | default list) (rest .) }}
env: {{- toYaml . | nindent 2 }}
{{- end }}
volumeMounts:
  {{- if include "eunoe.automated" $root }}
  - {name: completed, mountPath: /etc/eunoe, readOnly: true}
  - {name: config, mountPath: /etc/eunoe-chart, readOnly: true}
  {{- else }}
  - {name: config, mountPath: /etc/eunoe, readOnly: true}
  {{- end }}
  {{- with $root.Values.extraVolumeMounts }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}

{{/* The init container that fills /etc/eunoe. It ends with the list of mounts. Arguments: (list $ flags). */}}
{{- define "eunoe.configure" -}}
{{ include "eunoe.command" (list (index . 0) "configure" (concat (list "kubernetes" "configure") (index . 1))) }}
terminationMessagePolicy: FallbackToLogsOnError
env: [{name: MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}]
volumeMounts:
  - {name: completed, mountPath: /etc/eunoe}
  - {name: config, mountPath: /etc/eunoe-chart, readOnly: true}
{{- end }}

{{/* All volumes except the data. Arguments: (list $ node configMapName [recipient of a hand-over]). */}}
{{- define "eunoe.volumes" -}}
{{- $root := index . 0 -}}
{{- $bundle := ($root.Values.certManager).trustBundle -}}
# Kubernetes updates renewed certificates in this volume, and the node reloads them.
- name: config
  projected:
    defaultMode: 0440
    sources:
      - configMap:
          name: {{ index . 2 }}
          items:
            - {key: node-{{ (index . 1).id }}.toml, path: eunoed.toml}
            - {key: regions.json, path: regions.json}
            - {key: revoked, path: revoked}
            {{- if $bundle }}
            - {key: ca.crt, path: ca.crt}
            {{- end }}
            {{- range $name, $_ := include "eunoe.grantFiles" $root | fromJson }}
            - {key: {{ $name }}, path: {{ $name }}}
            {{- end }}
            {{- range slice . 3 }}
            - {key: node-{{ .id }}.toml, path: to.toml}
            {{- end }}
      - secret:
          name: {{ include "eunoe.node" . }}
          items:
            {{- if not $bundle }}
            - {key: ca.crt, path: ca.crt}
            {{- end }}
            - {key: tls.crt, path: tls.crt}
            - {key: tls.key, path: tls.key}
      {{- if include "eunoe.automated" $root }}
      - configMap: {name: {{ $root.Release.Name }}-cluster}
- name: completed
  emptyDir: {medium: Memory, sizeLimit: 4Mi}
      {{- end }}
{{- with $root.Values.extraVolumes }}
{{ toYaml . }}
{{- end }}
{{- end }}

{{- define "eunoe.jobResources" -}}
{{- $default := dict "requests" (dict "cpu" "0" "memory" "64Mi") "limits" (dict "memory" "256Mi") }}
{{- (.Values.hooks).resources | default $default | toYaml }}
{{- end }}
