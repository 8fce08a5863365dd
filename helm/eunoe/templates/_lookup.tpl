{{/* What the chart learns from outside its values. This is a file of its own so that tests can replace it. */}}

{{/*
A StorageClass or a live object of the core API as JSON, or {} if it is absent or Helm only renders. Arguments: (list
kind namespace name).
*/}}
{{- define "eunoe.lookup" -}}
{{- $version := ternary "storage.k8s.io/v1" "v1" (eq (index . 0) "StorageClass") -}}
{{ lookup $version (index . 0) (index . 1) (index . 2) | toJson }}
{{- end }}

{{/* "true" if the cluster has an API. Arguments: (list $ version). */}}
{{- define "eunoe.hasApi" -}}
{{ if (index . 0).Capabilities.APIVersions.Has (index . 1) }}true{{ end }}
{{- end }}

{{- define "eunoe.helmVersion" -}}
{{ .Capabilities.HelmVersion.Version }}
{{- end }}
