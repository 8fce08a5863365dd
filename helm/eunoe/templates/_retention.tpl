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
The nodes' volumes as a JSON list. Each has the node's `id`, its `claim`, and the reclaim `policy` that it has or will
get, or "" if that is unknown. One that exists also has its `name`, and `isExcluded` if Velero skips it.
*/}}
{{- define "eunoe.dataVolumes" -}}
{{- $volumes := list }}
{{- range .Values.nodes }}
  {{- $found := dict "id" (toString .id) "claim" (printf "data-%s-0" (include "eunoe.node" (list $ .))) "policy" "" }}
  {{- if dig "checkRetention" true $.Values.storage }}
    {{- $claim := include "eunoe.lookup" (list "PersistentVolumeClaim" $.Release.Namespace $found.claim) | fromJson }}
    {{- $name := dig "spec" "volumeName" "" $claim }}
    {{- $volume := dict }}
    {{- with $name }}{{ $volume = include "eunoe.lookup" (list "PersistentVolume" "" .) | fromJson }}{{ end }}
    {{- if $volume }}
      {{- $_ := set $found "name" $name }}
      {{- $_ := set $found "isExcluded" (eq (dig "metadata" "labels" "velero.io/exclude-from-backup" "" $volume) "true") }}
      {{- $_ := set $found "policy" ($volume.spec.persistentVolumeReclaimPolicy | default "") }}
    {{- else }}
      {{- $class := dig "spec" "storageClassName" "" $claim | default $.Values.storage.className | default "" }}
      {{- $_ := set $found "policy" (include "eunoe.classPolicy" $class) }}
    {{- end }}
  {{- end }}
  {{- $volumes = append $volumes $found }}
{{- end }}
{{- toJson $volumes }}
{{- end }}

{{/* `retained` if all nodes' volumes outlive their claims, `deleted` if one does not, and nothing if that is unknown. */}}
{{- define "eunoe.retention" -}}
{{- $policies := list }}
{{- range include "eunoe.dataVolumes" . | fromJsonArray }}{{ $policies = append $policies .policy }}{{ end }}
{{- if without $policies "Retain" "" }}deleted
{{- else if not (has "" $policies) }}retained
{{- else if kindIs "bool" .Values.storage.retained }}{{ ternary "retained" "deleted" .Values.storage.retained }}
{{- end }}
{{- end }}

{{- define "eunoe.hasVelero" -}}
{{ include "eunoe.hasApi" (list . "velero.io/v1") }}
{{- end }}

{{/* "true" if the jobs label the volumes. They do so without Velero too, because someone may install it later. */}}
{{- define "eunoe.labelsVolumes" -}}
{{ if and (include "eunoe.automated" .) (dig "checkRetention" true .Values.storage) }}true{{ end }}
{{- end }}

{{/* The command that makes Velero skip volumes. Their claims' labels are not enough. Argument: the volumes. */}}
{{- define "eunoe.excludeCommand" -}}
kubectl label --overwrite persistentvolume {{ . }} velero.io/exclude-from-backup=true
{{- end }}

{{- define "eunoe.copiesVaults" -}}
{{ include "eunoe.configHas" (list . "backup" "vault_copies" `true\b`) }}
{{- end }}

{{/* "true" if the nodes or the CronJob back the messages up. */}}
{{- define "eunoe.savesMessages" -}}
{{- $hasNoInterval := include "eunoe.configHas" (list . "backup" "interval_s" `0\s*(#|$)`) }}
{{- if and (not (.Values.backup).none) (or (not $hasNoInterval) (.Values.backup).schedule) }}true{{ end }}
{{- end }}
