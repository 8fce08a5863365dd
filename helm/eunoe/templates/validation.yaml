{{- /* Refuses values that would harm the cluster. Renders nothing. */}}
{{- $ids := list }}
{{- range .Values.nodes }}
  {{- if has (toString .id) $ids }}{{ fail (printf "nodes: the id %v is given twice" .id) }}{{ end }}
  {{- $ids = append $ids (toString .id) }}
{{- end }}
{{- $removed := toStrings (.Values.removedNodes | default list) }}
{{- range $removed }}
  {{- if has . $ids }}{{ fail (printf "nodes: the id %s is also in removedNodes. Never reuse an id" .) }}{{ end }}
{{- end }}
{{- range $label, $_ := .Values.podLabels }}
  {{- if or (hasKey (include "eunoe.labels" $ | fromYaml) $label) (eq $label "eunoe/node") }}
    {{- fail (printf "podLabels: the chart sets %s itself" $label) }}
  {{- end }}
{{- end }}

{{- /* The live ConfigMap records what the release has been running with. */}}
{{- $files := (include "eunoe.lookup" (list "ConfigMap" .Release.Namespace .Release.Name) | fromJson).data }}
{{- $members := list }}
{{- $dropped := list }}
{{- range $name, $toml := $files }}
  {{- if regexMatch `^node-.+\.toml$` $name }}
    {{- $realm := regexFind `(?m)^realm = "\w+` $toml | trimPrefix `realm = "` }}
    {{- if ne $realm $.Values.realm }}
      {{- fail (printf "realm cannot change: this release has %s" $realm) }}
    {{- end }}
    {{- $groups := regexFind `(?m)^data_groups = \d+` $toml | trimPrefix "data_groups = " | default 4 | int }}
    {{- if ne $groups ($.Values.dataGroups | default 4 | int) }}
      {{- fail (printf "dataGroups cannot change: this release has %d" $groups) }}
    {{- end }}
    {{- $id := $name | trimPrefix "node-" | trimSuffix ".toml" }}
    {{- if not (has $id $removed) }}
      {{- $members = append $members $id }}
      {{- if not (has $id $ids) }}{{ $dropped = append $dropped $id }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- $kept := sub (len $members) (len $dropped) }}
{{- if and $files (or (gt (len $dropped) 1) (lt $kept (include "eunoe.majority" (len $members) | int))) }}
  {{- fail (printf "this upgrade keeps %d of %d nodes, which endangers the majority. Dropped ids: %s. Restore their entries in nodes, or run `eunoe cluster remove` for each and list them in removedNodes" $kept (len $members) (join ", " $dropped)) }}
{{- end }}

{{- /* A pod whose machine the affinity excludes would run on, and stay Pending after its next restart. */}}
{{- if dig "checkMachines" true (.Values.residency | default dict) }}
{{- range $node := .Values.nodes }}
  {{- $regions := include "eunoe.regions" (list $ $node) | fromYaml }}
  {{- if and $regions (has (toString $node.id) $members) }}
    {{- $name := printf "%s-0" (include "eunoe.node" (list $ $node)) }}
    {{- $pod := include "eunoe.lookup" (list "Pod" $.Release.Namespace $name) | fromJson }}
    {{- /* Reading a Node needs cluster-wide rights, so skip it for a pod that was scheduled under this rule. */}}
    {{- $scheduled := dig "spec" "nodeName" "" $pod }}
    {{- if not (and $scheduled (contains (toJson $regions) (toJson (dig "spec" "affinity" dict $pod)))) }}
      {{- $found := include "eunoe.lookup" (list "Node" "" $scheduled) | fromJson }}
      {{- $fits := false }}
      {{- range $found.items | default (list $found) }}
        {{- if has (dig "metadata" "labels" $regions.key "" .) $regions.values }}{{ $fits = true }}{{ end }}
      {{- end }}
      {{- if not $fits }}
        {{- fail (printf "node %v would stay Pending after a restart: its site %s needs a machine whose label %s is one of %s, and %s. Label the machine with its real region (kubectl label node %s %s=REGION), list other regions in residency.extraRegions, or set residency.enabled=false" $node.id $node.site $regions.key (join ", " $regions.values) (empty $scheduled | ternary "there is none" (printf "it runs on %s" $scheduled)) ($scheduled | default "MACHINE") $regions.key) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
