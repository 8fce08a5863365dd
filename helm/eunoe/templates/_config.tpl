{{/* The pattern of a table's header. Argument: its name. */}}
{{- define "eunoe.tableHeader" -}}
{{ printf `(?m)^\s*\[\s*["']?%s["']?\s*\]` . }}
{{- end }}

{{/*
"true" if `config` sets a key. An older Helm has no parser for TOML. Arguments: (list $ table key pattern), where the
pattern must match the start of the value.
*/}}
{{- define "eunoe.configHas" -}}
{{- $header := include "eunoe.tableHeader" (index . 1) }}
{{- $setting := printf `^\s*["']?%s["']?\s*=\s*%s` (index . 2) (index . 3) }}
{{- $inTable := false }}
{{- range splitList "\n" ((index . 0).Values.config | default "") }}
  {{- if regexMatch `^\s*\[` . }}
    {{- $inTable = regexMatch $header . }}
  {{- else if and $inTable (regexMatch $setting .) }}true{{ end }}
{{- end }}
{{- end }}

{{- define "eunoe.requiresPolicy" -}}
{{ if not (include "eunoe.configHas" (list . "limits" "require_policy" `false\b`)) }}true{{ end }}
{{- end }}

{{/*
Each node's eunoed.toml. Bootstrap nodes list only each other, so they do not wait for nodes that join later. The
nodes of a restore list only themselves. `eunoe kubernetes configure` adds a realm and keys that are not given.
*/}}
{{- define "eunoe.configFiles" }}
  {{- $table := include "eunoe.regionTable" . | fromJson }}
  {{- if not (include "eunoe.checksMachine" .) }}{{ $_ := set $table "regions" dict }}{{ end }}
  regions.json: {{ pick $table "regions" "aliases" | toJson | quote }}
  revoked: {{ .Values.revokedKeys | default list | join "\n" | quote }}
  {{- with (.Values.certManager).trustBundle }}
  ca.crt: {{ quote . }}
  {{- end }}
  {{- range $name, $content := include "eunoe.grantFiles" . | fromJson }}
  {{ $name }}: {{ toJson $content }}
  {{- end }}
{{- $old := (.Values.restore).from | default list }}
{{- range $place, $node := concat .Values.nodes $old }}
  {{- $isAlone := and (include "eunoe.restores" $) (or (eq $place 0) (ge $place (len $.Values.nodes))) }}
  node-{{ $node.id }}.toml: |
    node_id = {{ $node.id }}
    {{- with $.Values.realm }}
    realm = {{ quote . }}
    {{- end }}
    site = {{ $node.site | quote }}
    data_dir = "/var/lib/eunoe/node"
    join = {{ and (not $isAlone) $node.join | default false }}
    {{- with $.Values.dataGroups }}
    data_groups = {{ . }}
    {{- end }}
    {{- if $.Values.recommended }}
    recommended = true
    {{- end }}
    {{- if ($.Values.backup).none }}
    no_backup = true
    {{- end }}

    [listen]
    client = "0.0.0.0:7400"
    peer = "0.0.0.0:7401"
    admin = "0.0.0.0:7402"

    [tls]
    ca = "/etc/eunoe/ca.crt"
    cert = "/etc/eunoe/tls.crt"
    key = "/etc/eunoe/tls.key"
    revoked = "/etc/eunoe{{ if include "eunoe.automated" $ }}-chart{{ end }}/revoked"
    {{- with include "eunoe.grantTables" $ | trim }}
    {{- nindent 4 . }}
    {{- end }}
    {{- range $other := ternary (list $node) $.Values.nodes (not (empty $isAlone)) }}
    {{- if or (not $other.join) $node.join }}

    [[members]]
    node_id = {{ $other.id }}
    client = {{ include "eunoe.address" (list $ $other 7400) | quote }}
    peer = {{ include "eunoe.address" (list $ $other 7401) | quote }}
    site = {{ $other.site | quote }}
    {{- with $other.spkiSha256 }}
    spki_sha256 = {{ quote . }}
    {{- end }}
    {{- end }}
    {{- end }}
    {{- with $.Values.config }}

{{ . | indent 4 }}
    {{- end }}
{{- end }}
{{- end }}
