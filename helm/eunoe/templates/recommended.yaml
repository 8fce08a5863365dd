{{- /* Refuses values that lack a protection which `recommended` promises. Renders nothing. */}}
{{- if .Values.recommended }}
{{- /* A recovery leaves out the nodes whose volumes are gone, and cannot add others yet. */}}
{{- if and (lt (len .Values.nodes) 3) (not (.Values.restore).retainedVolumes) }}
  {{- fail (printf "recommended needs at least 3 entries in nodes, so that the cluster survives the loss of one, but there are %d. Add entries with new ids, also in place of lost nodes" (len .Values.nodes)) }}
{{- end }}
{{- if not (include "eunoe.backupHas" (list . "interval_s" `\S`)) }}
  {{- fail "recommended needs continuous backups, but config has no [backup] table with interval_s. Add that table with a destination and interval_s = 60, before [backup.s3]. See \"Install\" in docs/operations/kubernetes.md" }}
{{- end }}
{{- $retention := include "eunoe.retention" . }}
{{- if ne $retention "retained" }}
  {{- $start := "recommended needs volumes that outlive their claims, because deleting the namespace would otherwise destroy the vaults" }}
  {{- $volumes := list }}
  {{- $new := list }}
  {{- if include "eunoe.checksRetention" . }}
    {{- range .Values.nodes }}
      {{- $found := include "eunoe.reclaim" (list $ .) | fromJson }}
      {{- if has $found.policy (list "Retain" "") }}
      {{- else if $found.volume }}{{ $volumes = append $volumes $found.volume }}
      {{- else }}{{ $new = append $new .id }}{{ end }}
    {{- end }}
  {{- end }}
  {{- $problems := list }}
  {{- if $volumes }}
    {{- $problems = append $problems (printf `Some existing volumes are not retained. Run this, and try again: kubectl patch persistentvolume %s --patch '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}'` (join " " $volumes)) }}
  {{- end }}
  {{- if $new }}
    {{- $problems = append $problems (printf "The storage class would not retain the new volumes of these nodes: %s. For a first install, set storage.className to a class with reclaimPolicy: Retain. An existing release cannot change that value, so create its class again with that policy. Or set storage.retained=true and storage.checkRetention=false this once, and then patch the new volumes" (join ", " $new)) }}
  {{- end }}
  {{- if $problems }}
  {{- else if eq $retention "deleted" }}
    {{- $problems = list "storage.retained is false. Retain the volumes, and then remove that value or set it to true" }}
  {{- else }}
    {{- $problems = list "Their reclaim policy is unknown: the storage class was not found, or Helm cannot read the cluster, as under `helm template` and Argo CD. Set storage.className to an existing class with reclaimPolicy: Retain, or check that yourself and set storage.retained=true" }}
  {{- end }}
  {{- fail (printf "%s (see \"Retain the volumes\" in docs/operations/kubernetes-recovery.md).\n%s" $start (join "\n" $problems)) }}
{{- end }}
{{- end }}
