{{/* Templates must tolerate absent values: `helm upgrade --reuse-values` ignores the defaults of a newer chart. */}}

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

{{/* Labels of pods other than nodes, which no selector of the nodes may match. Arguments: (list $ purpose). */}}
{{- define "eunoe.hookLabels" -}}
app.kubernetes.io/name: eunoe-{{ index . 1 }}
app.kubernetes.io/instance: {{ (index . 0).Release.Name }}
{{- end }}

{{/* The nodes' service account, or nothing for the namespace's default. */}}
{{- define "eunoe.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict }}
{{- if or $account.create $account.name }}{{ $account.name | default .Release.Name }}{{ end }}
{{- end }}

{{- define "eunoe.majority" -}}
{{ add1 (div . 2) }}
{{- end }}

{{/* One of the chart's files. Helm would return a missing one as empty. Arguments: (list $ name). */}}
{{- define "eunoe.file" -}}
{{ (index . 0).Files.Get (printf "files/%s" (index . 1)) | required (printf "the chart lacks files/%s" (index . 1)) }}
{{- end }}

{{/* The clients that get a certificate, as JSON. */}}
{{- define "eunoe.clients" -}}
{{- $clients := .Values.clients | default list }}
{{- with $console := .Values.console }}
  {{- if .enabled }}
    {{- $clients = append $clients (dict "name" "console" "role" "dpo" "tenant" .tenant "keyGeneration" (.keyGeneration | default 0)) }}
  {{- end }}
{{- end }}
{{- toJson $clients }}
{{- end }}
