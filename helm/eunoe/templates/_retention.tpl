{{/* Which losses the cluster survives. */}}

{{/* A storage class's reclaim policy, or nothing if it is not found. Argument: its name, or "" for the default. */}}
{{- define "eunoe.classPolicy" -}}
{{- $class := dict }}
{{- if . }}
  {{- $class = include "eunoe.lookup" (list "StorageClass" "" .) | fromJson }}
{{- else }}
  {{- range (include "eunoe.lookup" (list "StorageClass" "" "") | fromJson).items }}
    {{- $marks := pick (.metadata.annotations | default dict) "storageclass.kubernetes.io/is-default-class" "storageclass.beta.kubernetes.io/is-default-class" }}
    {{- /* Of several default classes, Kubernetes takes the newest. */}}
    {{- $isNewer := gt (dig "metadata" "creationTimestamp" "" .) (dig "metadata" "creationTimestamp" "" $class) }}
    {{- if and (has "true" (values $marks)) (or (not $class) $isNewer) }}{{ $class = . }}{{ end }}
  {{- end }}
{{- end }}
{{- if $class }}{{ $class.reclaimPolicy | default "Delete" }}{{ end }}
{{- end }}

{{/*
As JSON, the reclaim `policy` that a node's volume has or will get, or "" if it is unknown, and the name of the `volume`
if it exists. Arguments: (list $ node).
*/}}
{{- define "eunoe.reclaim" -}}
{{- $root := index . 0 }}
{{- $name := printf "data-%s-0" (include "eunoe.node" .) }}
{{- $claim := include "eunoe.lookup" (list "PersistentVolumeClaim" $root.Release.Namespace $name) | fromJson }}
{{- $volumeName := dig "spec" "volumeName" "" $claim }}
{{- $volume := dict }}
{{- with $volumeName }}
  {{- $volume = include "eunoe.lookup" (list "PersistentVolume" "" .) | fromJson }}
{{- end }}
{{- if $volume }}
  {{- dict "policy" ($volume.spec.persistentVolumeReclaimPolicy | default "") "volume" $volumeName | toJson }}
{{- else }}
  {{- $class := dig "spec" "storageClassName" "" $claim | default $root.Values.storage.className | default "" }}
  {{- dict "policy" (include "eunoe.classPolicy" $class) | toJson }}
{{- end }}
{{- end }}

{{/* "true" if the reclaim policies are read. `recommended` needs an answer, so it asks unless the user gave one. */}}
{{- define "eunoe.checksRetention" -}}
{{ if or .Values.storage.checkRetention (and .Values.recommended (not (kindIs "bool" .Values.storage.retained))) }}true{{ end }}
{{- end }}

{{/* `retained` if all nodes' volumes outlive their claims, `deleted` if one does not, and otherwise `unchecked`. */}}
{{- define "eunoe.retention" -}}
{{- $policies := list }}
{{- if include "eunoe.checksRetention" . }}
  {{- range .Values.nodes }}{{ $policies = append $policies (include "eunoe.reclaim" (list $ .) | fromJson).policy }}{{ end }}
{{- end }}
{{- if without $policies "Retain" "" }}deleted
{{- else if and $policies (not (has "" $policies)) }}retained
{{- else if kindIs "bool" .Values.storage.retained }}{{ ternary "retained" "deleted" .Values.storage.retained }}
{{- else }}unchecked{{ end }}
{{- end }}

{{/*
"true" if `config` sets a key in `[backup]`. An older Helm has no parser for TOML. Arguments: (list $ key pattern), where
the pattern must match the start of the value.
*/}}
{{- define "eunoe.backupHas" -}}
{{- $setting := printf `^\s*["']?%s["']?\s*=\s*%s` (index . 1) (index . 2) }}
{{- $inBackup := false }}
{{- range splitList "\n" ((index . 0).Values.config | default "") }}
  {{- if regexMatch `^\s*\[` . }}
    {{- $inBackup = regexMatch `^\s*\[\s*["']?backup["']?\s*\]` . }}
  {{- else if and $inBackup (regexMatch $setting .) }}true{{ end }}
{{- end }}
{{- end }}

{{- define "eunoe.copiesVaults" -}}
{{ include "eunoe.backupHas" (list . "vault_copies" `true\b`) }}
{{- end }}
