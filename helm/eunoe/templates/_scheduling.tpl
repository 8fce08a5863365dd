{{/* Where a node may run. Each template takes (list $ node) and yields YAML. */}}

{{- define "eunoe.nodeSelector" -}}
{{ merge (dict) ((index . 1).nodeSelector | default dict) ((index . 0).Values.nodeSelector | default dict) | toYaml }}
{{- end }}

{{/* The match expression for the regions in the country of the node's site, or nothing if residency is off. */}}
{{- define "eunoe.regions" -}}
{{- $root := index . 0 }}
{{- $node := index . 1 }}
{{- $residency := $root.Values.residency | default dict }}
{{- if dig "enabled" true $residency }}
  {{- $table := $root.Files.Get "files/regions.json" | fromJson }}
  {{- $country := substr 0 2 $node.site }}
  {{- $country = get $table.aliases $country | default $country }}
  {{- $regions := list }}
  {{- range $region, $in := $table.regions }}
    {{- if and (eq $in $country) (has $in $table.union) }}{{ $regions = append $regions $region }}{{ end }}
  {{- end }}
  {{- range $in, $extra := $residency.extraRegions }}
    {{- $in = get $table.aliases $in | default $in }}
    {{- range $extra }}
      {{- if ne (get $table.regions . | default $in) $in }}
        {{- fail (printf "residency.extraRegions: the region %s is in %s, not in %s" . (get $table.regions .) $in) }}
      {{- end }}
      {{- if eq $in $country }}{{ $regions = append $regions . }}{{ end }}
    {{- end }}
  {{- end }}
  {{- $label := $residency.regionLabel | default "topology.kubernetes.io/region" }}
  {{- if not $regions }}
    {{- fail (printf "node %v: the chart knows no EU region for the site %s. List your machines' values of the label %s in residency.extraRegions.%s, or set residency.enabled=false" $node.id $node.site $label $country) }}
  {{- end }}
  {{- $selected := get (include "eunoe.nodeSelector" . | fromYaml) $label }}
  {{- if and $selected (not (has $selected $regions)) }}
    {{- fail (printf "node %v: nodeSelector selects the region %s, but the site %s allows only %s. Correct it, or add the region to residency.extraRegions.%s" $node.id $selected $node.site (join ", " $regions) $country) }}
  {{- end }}
  {{- dict "key" $label "operator" "In" "values" ($regions | uniq | sortAlpha) | toYaml }}
{{- end }}
{{- end }}

{{/* Kubernetes accepts a machine that matches any one term, so the regions go into each of the user's terms. */}}
{{- define "eunoe.nodeAffinity" -}}
{{- $affinity := deepCopy (((index . 0).Values.affinity).nodeAffinity | default dict) }}
{{- with $regions := include "eunoe.regions" . | fromYaml }}
  {{- $terms := ($affinity.requiredDuringSchedulingIgnoredDuringExecution).nodeSelectorTerms | default (list (dict)) }}
  {{- range $terms }}
    {{- $_ := set . "matchExpressions" (append (.matchExpressions | default list) $regions) }}
  {{- end }}
  {{- $_ := set $affinity "requiredDuringSchedulingIgnoredDuringExecution" (dict "nodeSelectorTerms" $terms) }}
{{- end }}
{{- toYaml $affinity }}
{{- end }}

{{- define "eunoe.affinity" -}}
{{- $root := index . 0 }}
{{- $affinity := deepCopy ($root.Values.affinity | default dict) }}
{{- with include "eunoe.nodeAffinity" . | fromYaml }}{{ $_ := set $affinity "nodeAffinity" . }}{{ end }}
{{- /* Two nodes on one machine would fail together. */}}
{{- $nodes := dict "matchLabels" (include "eunoe.selector" $root | fromYaml) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $nodes }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $_ := set $anti $required (append (get $anti $required | default list) $apart) }}
{{- set $affinity "podAntiAffinity" $anti | toYaml }}
{{- end }}
