{{/* Where a node may run. Each template yields YAML and, unless stated, takes (list $ node). */}}

{{- define "eunoe.nodeSelector" -}}
{{ merge (dict) ((index . 1).nodeSelector | default dict) ((index . 0).Values.nodeSelector | default dict) | toYaml }}
{{- end }}

{{/* Argument: $. */}}
{{- define "eunoe.regionLabel" -}}
{{ (.Values.residency).regionLabel | default "topology.kubernetes.io/region" }}
{{- end }}

{{/* The table of regions as JSON, with `extraRegions` added or overriding. Argument: $. */}}
{{- define "eunoe.regionTable" -}}
{{- $table := include "eunoe.file" (list . "regions.json") | fromJson }}
{{- range $country, $regions := (.Values.residency).extraRegions }}
  {{- range $regions }}{{ $_ := set $table.regions . (get $table.aliases $country | default $country) }}{{ end }}
{{- end }}
{{- toJson $table }}
{{- end }}

{{/* The match expression for the regions in the country of the node's site, or nothing if residency is off. */}}
{{- define "eunoe.regions" -}}
{{- $root := index . 0 }}
{{- $node := index . 1 }}
{{- $residency := $root.Values.residency | default dict }}
{{- if dig "enabled" true $residency }}
  {{- $table := include "eunoe.regionTable" $root | fromJson }}
  {{- $country := substr 0 2 $node.site }}
  {{- $country = get $table.aliases $country | default $country }}
  {{- $regions := list }}
  {{- range $region, $in := $table.regions }}
    {{- if and (eq $in $country) (has $in $table.union) }}{{ $regions = append $regions $region }}{{ end }}
  {{- end }}
  {{- range $in, $extra := $residency.extraRegions }}
    {{- if eq (get $table.aliases $in | default $in) $country }}{{ $regions = concat $regions $extra }}{{ end }}
  {{- end }}
  {{- $label := include "eunoe.regionLabel" $root }}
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

{{- define "eunoe.nodeAffinity" -}}
{{ include "eunoe.affinityIn" (list (index . 0) (include "eunoe.regions" . | fromYaml)) }}
{{- end }}

{{/* The node affinity of a pod that may run in the region of any node. Argument: $. */}}
{{- define "eunoe.jobAffinity" -}}
{{- $all := dict }}
{{- range .Values.nodes }}
  {{- with include "eunoe.regions" (list $ .) | fromYaml }}
    {{- $all = set . "values" (concat ($all.values | default list) .values | uniq | sortAlpha) }}
  {{- end }}
{{- end }}
{{- include "eunoe.affinityIn" (list . $all) }}
{{- end }}

{{/*
Kubernetes accepts a machine that matches any one term, so the regions go into each of the user's terms.
Arguments: (list $ regions).
*/}}
{{- define "eunoe.affinityIn" -}}
{{- $affinity := deepCopy (((index . 0).Values.affinity).nodeAffinity | default dict) }}
{{- with $regions := index . 1 }}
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
{{- /* Two nodes on one machine would fail together. In a restore, a new node may share an old node's machine. */}}
{{- $nodes := dict "matchLabels" (include "eunoe.selector" $root | fromYaml) }}
{{- $_ := set $nodes "matchExpressions" (list (dict "key" "eunoe/hand-over" "operator" "DoesNotExist")) }}
{{- $apart := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $nodes }}
{{- $anti := $affinity.podAntiAffinity | default dict }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $_ := set $anti $required (append (get $anti $required | default list) $apart) }}
{{- set $affinity "podAntiAffinity" $anti | toYaml }}
{{- end }}
