{{- /* Refuses volumes on which the vaults are not safe. Renders nothing. */}}
{{- $volumes := include "eunoe.dataVolumes" . | fromJsonArray }}
{{- $retention := include "eunoe.retention" . }}
{{- $acceptsLoss := and (kindIs "bool" .Values.storage.retained) (not .Values.storage.retained) }}
{{- $problems := list }}
{{- if not (or (eq $retention "retained") $acceptsLoss) }}
  {{- $problems = list "The volumes must outlive their claims, because deleting the namespace would otherwise destroy the vaults, without which no backup can be read. To accept that risk, set storage.retained=false." }}
  {{- $existing := list }}
  {{- $new := list }}
  {{- range $volumes }}
    {{- if has .policy (list "Retain" "") }}
    {{- else if .name }}{{ $existing = append $existing .name }}
    {{- else }}{{ $new = append $new .id }}{{ end }}
  {{- end }}
  {{- if $existing }}
    {{- $problems = append $problems (printf `Some existing volumes are not retained. Run this, and try again: kubectl patch persistentvolume %s --patch '{"spec": {"persistentVolumeReclaimPolicy": "Retain"}}'` (join " " $existing)) }}
  {{- end }}
  {{- if $new }}
    {{- $problems = append $problems (printf "The storage class would not retain the new volumes of these nodes: %s. For a first install, set storage.className to a class with reclaimPolicy: Retain. An existing release cannot change that value, so create its class again with that policy. Or set storage.retained=false this once, and then patch the new volumes." (join ", " $new)) }}
  {{- end }}
  {{- if $retention }}
  {{- else if dig "checkRetention" true .Values.storage }}
    {{- $problems = append $problems "Their reclaim policy is unknown: the storage class was not found, or Helm cannot read the cluster, as under `helm template` and Argo CD. Set storage.className to an existing class with reclaimPolicy: Retain, or check that yourself and set storage.retained=true." }}
  {{- else }}
    {{- $problems = append $problems "Their reclaim policy is unknown, because storage.checkRetention is false, which --reuse-values may have kept from an older chart. Set it to true, or check the policy yourself and set storage.retained=true." }}
  {{- end }}
{{- end }}
{{- if include "eunoe.hasVelero" . }}
  {{- $copied := list }}
  {{- range $volumes }}{{ if and .name (not .isExcluded) }}{{ $copied = append $copied .name }}{{ end }}{{ end }}
  {{- if $copied }}
    {{- $problems = append $problems (printf "Velero can snapshot some volumes, and a copy of a vault undoes erasures. Delete any snapshots of them, run this, and try again: %s" (include "eunoe.excludeCommand" (join " " $copied))) }}
  {{- else if not (or $retention (include "eunoe.labelsVolumes" .)) }}
    {{- $problems = append $problems "Velero is installed, so also give each volume the label velero.io/exclude-from-backup=true as soon as it exists. A copy of a vault undoes erasures." }}
  {{- end }}
{{- end }}
{{- if $problems }}
  {{- fail (printf "%s\nSee docs/operations/kubernetes-recovery.md." (join "\n" $problems)) }}
{{- end }}
