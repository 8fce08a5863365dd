{{/* Selector labels for all objects of a release. */}}
{{- define "eunoe.selector" -}}
app.kubernetes.io/name: eunoe
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "eunoe.labels" -}}
{{ include "eunoe.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{/* A node's object name and host name. Arguments: (list $ node). */}}
{{- define "eunoe.node" -}}
{{- $root := index . 0 -}}
{{ $root.Release.Name }}-{{ (index . 1).id }}
{{- end }}

{{/* A node's in-cluster address. Arguments: (list $ node port). */}}
{{- define "eunoe.address" -}}
{{ include "eunoe.node" . }}.{{ (index . 0).Release.Namespace }}.svc:{{ index . 2 }}
{{- end }}
