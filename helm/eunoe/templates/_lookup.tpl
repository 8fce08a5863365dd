{{/*
A StorageClass or a live object of the core API as JSON, or {} if it is absent or Helm only renders. Arguments: (list
kind namespace name). This is a file of its own so that scripts/chart/test_chart.py can replace it.
*/}}
{{- define "eunoe.lookup" -}}
{{- $version := ternary "storage.k8s.io/v1" "v1" (eq (index . 0) "StorageClass") -}}
{{ lookup $version (index . 0) (index . 1) (index . 2) | toJson }}
{{- end }}
