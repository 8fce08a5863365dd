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

{{/* The reclaim policy that a node's volume has or will get, if it is known. Arguments: (list $ node). */}}
{{- define "eunoe.reclaimPolicy" -}}
{{- $root := index . 0 }}
{{- $name := printf "data-%s-0" (include "eunoe.node" .) }}
{{- $claim := include "eunoe.lookup" (list "PersistentVolumeClaim" $root.Release.Namespace $name) | fromJson }}
{{- $volume := dict }}
{{- with dig "spec" "volumeName" "" $claim }}
  {{- $volume = include "eunoe.lookup" (list "PersistentVolume" "" .) | fromJson }}
{{- end }}
{{- if $volume }}
  {{- $volume.spec.persistentVolumeReclaimPolicy }}
{{- else }}
  {{- include "eunoe.classPolicy" (dig "spec" "storageClassName" "" $claim | default $root.Values.storage.className | default "") }}
{{- end }}
{{- end }}

{{/* `retained` if all nodes' volumes outlive their claims, `deleted` if one does not, and otherwise `unchecked`. */}}
{{- define "eunoe.retention" -}}
{{- $policies := list }}
{{- if .Values.storage.checkRetention }}
  {{- range .Values.nodes }}{{ $policies = append $policies (include "eunoe.reclaimPolicy" (list $ .)) }}{{ end }}
{{- end }}
{{- if without $policies "Retain" "" }}deleted
{{- else if and $policies (not (has "" $policies)) }}retained
{{- else if kindIs "bool" .Values.storage.retained }}{{ ternary "retained" "deleted" .Values.storage.retained }}
{{- else }}unchecked{{ end }}
{{- end }}

{{/* "true" if `config` has `vault_copies = true` in `[backup]`. An older Helm has no parser for TOML. */}}
{{- define "eunoe.copiesVaults" -}}
{{- $inBackup := false }}
{{- range splitList "\n" (.Values.config | default "") }}
  {{- if regexMatch `^\s*\[` . }}
    {{- $inBackup = regexMatch `^\s*\[\s*["']?backup["']?\s*\]` . }}
  {{- else if and $inBackup (regexMatch `^\s*["']?vault_copies["']?\s*=\s*true\b` .) }}true{{ end }}
{{- end }}
{{- end }}
