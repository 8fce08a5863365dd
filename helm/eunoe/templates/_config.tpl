{{/* Each node's eunoed.toml. Bootstrap nodes list only each other, so they do not wait for nodes that join later. */}}
{{- define "eunoe.configFiles" }}
  name: {{ .Release.Name }}
  labels: {{- include "eunoe.labels" . | nindent 4 }}
data:
{{- range $node := .Values.nodes }}
  node-{{ $node.id }}.toml: |
    node_id = {{ $node.id }}
    realm = {{ $.Values.realm | quote }}
    site = {{ $node.site | quote }}
    data_dir = "/var/lib/eunoe/node"
    join = {{ $node.join | default false }}
    {{- with $.Values.dataGroups }}
    data_groups = {{ . }}
    {{- end }}

    [listen]
    client = "0.0.0.0:7400"
    peer = "0.0.0.0:7401"
    admin = "0.0.0.0:7402"

    [tls]
    ca = "/etc/eunoe/ca.crt"
    cert = "/etc/eunoe/tls.crt"
    key = "/etc/eunoe/tls.key"
    {{- range $other := $.Values.nodes }}
    {{- if or (not $other.join) $node.join }}

    [[members]]
    node_id = {{ $other.id }}
    client = {{ include "eunoe.address" (list $ $other 7400) | quote }}
    peer = {{ include "eunoe.address" (list $ $other 7401) | quote }}
    site = {{ $other.site | quote }}
    spki_sha256 = {{ $other.spkiSha256 | quote }}
    {{- end }}
    {{- end }}
    {{- with $.Values.config }}

{{ . | indent 4 }}
    {{- end }}
{{- end }}
{{- end }}
