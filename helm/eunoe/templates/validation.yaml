{{- /* Refuses values that would harm the cluster. Renders nothing. */}}
{{- if and .Release.IsInstall (gt (len .Release.Name) 40) }}
  {{- fail "the release's name has more than 40 characters, which is too long for the names of its jobs" }}
{{- end }}
{{- $ids := list }}
{{- $own := include "eunoe.ownCertificates" . }}
{{- $old := (.Values.restore).from | default list }}
{{- range concat .Values.nodes $old }}
  {{- if ne (empty .spkiSha256) (empty $own) }}{{ fail "nodes: give spkiSha256 for all nodes or for none" }}{{ end }}
  {{- if and $own .keyGeneration }}{{ fail "nodes: keyGeneration needs certificates that the chart issues" }}{{ end }}
  {{- if has (toString .id) $ids }}{{ fail (printf "nodes: the id %v is given twice" .id) }}{{ end }}
  {{- $ids = append $ids (toString .id) }}
{{- end }}
{{- $removed := toStrings (.Values.removedNodes | default list) }}
{{- range concat $removed (toStrings (.Values.lostNodes | default list)) }}
  {{- if has . $ids }}{{ fail (printf "nodes: the id %s is also in removedNodes or lostNodes. Never reuse an id" .) }}{{ end }}
{{- end }}
{{- range $label, $_ := .Values.podLabels }}
  {{- if or (hasKey (include "eunoe.labels" $ | fromYaml) $label) (hasPrefix "eunoe/" $label) }}
    {{- fail (printf "podLabels: the chart sets %s itself" $label) }}
  {{- end }}
{{- end }}
{{- range .Values.extraEnv }}
  {{- if eq (toString .name) "EUNOE_VOLUME_RETENTION" }}
    {{- fail "extraEnv: the chart sets EUNOE_VOLUME_RETENTION itself. Use storage.retained" }}
  {{- end }}
{{- end }}
{{- $automated := include "eunoe.automated" . }}
{{- if and $automated (semverCompare "<3.19.0-0" (include "eunoe.helmVersion" .)) }}
  {{- /* Even an empty list is an answer. A Helm that gets none only renders, as for Argo CD, and runs no hooks. */}}
  {{- if include "eunoe.lookup" (list "ConfigMap" .Release.Namespace "") | fromJson }}
    {{- fail "use Helm 3.19 or later. After a failed job, this version would leave the jobs' rights to all Secrets in place" }}
  {{- end }}
{{- end }}
{{- $operator := include "eunoe.operatorSecret" . }}
{{- $clients := include "eunoe.clients" . | fromJsonArray }}
{{- if $own }}
  {{- if not .Values.realm }}{{ fail "realm is required with your own certificates (spkiSha256)" }}{{ end }}
  {{- if or $clients (.Values.certManager).issuerRef (.Values.certManager).trustBundle (.Values.automation).operatorKeyGeneration }}
    {{- fail "clients, console, certManager and operatorKeyGeneration need certificates that the chart issues: remove spkiSha256 from nodes" }}
  {{- end }}
{{- else if not $automated }}
  {{- fail "automation.enabled=false needs your own certificates: give spkiSha256 for each node" }}
{{- end }}
{{- $restore := .Values.restore | default dict }}
{{- $restores := include "eunoe.restores" . }}
{{- if $restore.retainedVolumes }}
  {{- if $restores }}
    {{- fail "restore.retainedVolumes starts the old nodes again, so it excludes restore.from and restore.vaultCopies" }}
  {{- end }}
  {{- if $own }}
    {{- fail "restore.retainedVolumes needs automation and certificates that the chart issues. With your own, create the nodes' Secrets again and install without it" }}
  {{- end }}
  {{- if not .Values.realm }}
    {{- fail "restore.retainedVolumes needs realm, which is in the file node/node on each volume" }}
  {{- end }}
{{- end }}
{{- if $restore.vaultCopies }}
  {{- if not .Values.realm }}
    {{- fail "restore.vaultCopies needs realm, which is in the file REALM of each backup set" }}
  {{- end }}
  {{- if not .Values.lostNodes }}{{ fail "restore.vaultCopies needs the ids of the old nodes in lostNodes" }}{{ end }}
{{- else if $restore.oldVaults }}
  {{- fail "restore.oldVaults needs restore.vaultCopies" }}
{{- end }}
{{- $vaults := list }}
{{- range $restore.oldVaults }}
  {{- $id := toString .id }}
  {{- if has $id $vaults }}{{ fail (printf "restore.oldVaults: the id %s is given twice" $id) }}{{ end }}
  {{- if not (has $id (toStrings $.Values.lostNodes)) }}
    {{- fail (printf "restore.oldVaults: the id %s is not in lostNodes" $id) }}
  {{- end }}
  {{- $vaults = append $vaults $id }}
{{- end }}
{{- if and (or $restores .Values.lostNodes (.Values.replicas).count (.Values.backup).schedule) (not $operator) }}
  {{- fail "restore, lostNodes, replicas and backup.schedule need automation and, with your own certificates, automation.operatorSecret" }}
{{- end }}
{{- if regexMatch (include "eunoe.tableHeader" "backup") (.Values.config | default "") }}
  {{- if (.Values.backup).none }}
    {{- fail "backup.none is set, but config has a [backup] table. Remove one of them" }}
  {{- end }}
{{- else if or $restores (.Values.backup).schedule }}
  {{- fail "restore and backup.schedule need a [backup] table in config" }}
{{- else if not (.Values.backup).none }}
  {{- fail "the cluster would have no backup. Add a [backup] table with a site and a destination to config (see \"Install\" in docs/operations/kubernetes.md), or set backup.none=true to run without backups" }}
{{- end }}
{{- /* A recovery leaves out the nodes whose volumes are gone, and cannot add others yet. */}}
{{- if and .Values.recommended (lt (len .Values.nodes) 3) (not $restore.retainedVolumes) }}
  {{- fail (printf "recommended needs at least 3 entries in nodes, so that the cluster survives the loss of one, but there are %d. Add entries with new ids, also in place of lost nodes" (len .Values.nodes)) }}
{{- end }}
{{- with .Values.leaderSite }}
  {{- if not $operator }}
    {{- fail "leaderSite needs automation and, with your own certificates, automation.operatorSecret" }}
  {{- end }}
  {{- $hasNode := false }}
  {{- range $.Values.nodes }}
    {{- if hasPrefix (printf "%s/" $.Values.leaderSite) (printf "%s/" .site) }}{{ $hasNode = true }}{{ end }}
  {{- end }}
  {{- if not $hasNode }}{{ fail (printf "leaderSite is %s, but no entry of nodes is at that site" .) }}{{ end }}
{{- end }}
{{- $replicas := (.Values.replicas).count | default 0 | int }}
{{- if gt $replicas (len .Values.nodes) }}
  {{- fail (printf "replicas.count is %d, so nodes needs at least as many entries" $replicas) }}
{{- end }}
{{- if and $restores $restore.spread (not $replicas) }}{{ fail "restore.spread needs replicas.count" }}{{ end }}
{{- with .Values.console }}
  {{- if and .enabled (has (.tenant | default "") (list "" "*")) }}
    {{- fail "console.tenant is required, and must name one tenant" }}
  {{- end }}
  {{- if and .enabled (or .publicUrl (.oidc).issuer) (not (and .publicUrl (.oidc).issuer (.oidc).clientId)) }}
    {{- fail "console: give publicUrl, oidc.issuer and oidc.clientId together, because only a console with sign-in is published" }}
  {{- end }}
{{- end }}
{{- $names := dict }}
{{- range $clients }}
  {{- if hasKey $names .name }}{{ fail (printf "clients: the name %s is given twice" .name) }}{{ end }}
  {{- $_ := set $names .name true }}
  {{- if and (eq .role "operator") (ne (.tenant | default "") "*") }}
    {{- fail (printf `clients: %s needs tenant: "*", because an operator administers the whole cluster` .name) }}
  {{- else if not .tenant }}
    {{- fail (printf `clients: %s needs a tenant. Give its name, or "*" for all tenants` .name) }}
  {{- end }}
{{- end }}
{{- range $list := list "issuers" "clientAuthorities" }}
  {{- $names := list }}
  {{- range index ($.Values.identity | default dict) $list }}
    {{- if has .name $names }}{{ fail (printf "identity.%s: the name %s is given twice" $list .name) }}{{ end }}
    {{- $names = append $names .name }}
  {{- end }}
{{- end }}
{{- if and (kindIs "slice" (.Values.identity).caRoles) (not $own) }}
  {{- $needed := list "operator" }}
  {{- range $clients }}
    {{- /* A console with sign-in does not use its certificate. */}}
    {{- if not (and (eq .name "console") (($.Values.console).oidc).issuer) }}{{ $needed = append $needed .role }}{{ end }}
  {{- end }}
  {{- range $needed }}
    {{- if not (has . $.Values.identity.caRoles) }}
      {{- fail (printf "identity.caRoles needs %s, because the chart issues a certificate with that role" .) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* The live ConfigMap records what the release has been running with. */}}
{{- $files := (include "eunoe.lookup" (list "ConfigMap" .Release.Namespace .Release.Name) | fromJson).data }}
{{- $members := list }}
{{- $dropped := list }}
{{- range $name, $toml := $files }}
  {{- if regexMatch `^node-.+\.toml$` $name }}
    {{- $realm := regexFind `(?m)^realm = "\w+` $toml | trimPrefix `realm = "` }}
    {{- if and $realm $.Values.realm (ne $realm $.Values.realm) }}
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
{{- /* With an operator's certificate, the hooks check a removal and carry it out. */}}
{{- if and $files (not $operator) (or (gt (len $dropped) 1) (lt $kept (include "eunoe.majority" (len $members) | int))) }}
  {{- fail (printf "this upgrade keeps %d of %d nodes, which endangers the majority. Dropped ids: %s. Restore their entries in nodes, or run `eunoe cluster remove` for each and list them in removedNodes" $kept (len $members) (join ", " $dropped)) }}
{{- end }}

{{- /* A pod whose machine the affinity excludes would run on, and stay Pending after its next restart. */}}
{{- if dig "checkMachines" true (.Values.residency | default dict) }}
{{- if and (not $files) (dig "enabled" true (.Values.residency | default dict)) }}
  {{- /* One fitting machine is enough, because an autoscaler may add the others. */}}
  {{- $label := include "eunoe.regionLabel" . }}
  {{- $wanted := list }}
  {{- range .Values.nodes }}{{ $wanted = concat $wanted (include "eunoe.regions" (list $ .) | fromYaml).values }}{{ end }}
  {{- $found := list }}
  {{- $fits := false }}
  {{- range (include "eunoe.lookup" (list "Node" "" "") | fromJson).items }}
    {{- $region := dig "metadata" "labels" $label "(no label)" . }}
    {{- $found = append $found $region }}
    {{- $fits = or $fits (has $region $wanted) }}
  {{- end }}
  {{- if and $found (not $fits) }}
    {{- fail (printf "no machine is in the country of any site. The machines' values of the label %s are: %s. List yours in residency.extraRegions, or correct the sites" $label ($found | uniq | sortAlpha | join ", ")) }}
  {{- end }}
{{- end }}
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
