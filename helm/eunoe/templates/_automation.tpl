{{/* The jobs that run `eunoe kubernetes`. A template that answers a question yields "true" or nothing. */}}

{{- define "eunoe.automated" -}}
{{ if dig "enabled" true (.Values.automation | default dict) }}true{{ end }}
{{- end }}

{{- define "eunoe.ownCertificates" -}}
{{ if (first .Values.nodes).spkiSha256 }}true{{ end }}
{{- end }}

{{/* Whether the first node restores a backup. A recovery from retained volumes reads none. */}}
{{- define "eunoe.restores" -}}
{{ if or (.Values.restore).from (.Values.restore).vaultCopies }}true{{ end }}
{{- end }}

{{/* The Secret with which jobs act as an operator, or nothing. */}}
{{- define "eunoe.operatorSecret" -}}
{{- if not (include "eunoe.automated" .) }}
{{- else if include "eunoe.ownCertificates" . }}{{ (.Values.automation).operatorSecret | default "" }}
{{- else }}{{ .Release.Name }}-operator{{ end }}
{{- end }}

{{/* Whether a pod reads its machine's region when it starts. */}}
{{- define "eunoe.checksMachine" -}}
{{ if and (include "eunoe.automated" .) (dig "checkMachines" true (.Values.residency | default dict)) }}true{{ end }}
{{- end }}

{{/*
A hook's annotations. Argo CD ignores Helm's on an object that has its own. Arguments: (list events weight phase).
*/}}
{{- define "eunoe.hook" -}}
helm.sh/hook: {{ index . 0 }}
helm.sh/hook-weight: {{ index . 1 | quote }}
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
argocd.argoproj.io/hook: {{ index . 2 }}
argocd.argoproj.io/sync-wave: {{ index . 1 | quote }}
argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
{{- end }}

{{/* Makes Helm print the log of a job that fails. */}}
{{- define "eunoe.hookLogs" -}}
{{ if dig "printFailedJobLogs" true (.Values.automation | default dict) }}helm.sh/hook-output-log-policy: hook-failed{{ end }}
{{- end }}

{{/* The jobs' input. */}}
{{- define "eunoe.release" -}}
{{- $automation := .Values.automation | default dict }}
{{- $release := dict "name" .Release.Name "namespace" .Release.Namespace "realm" (.Values.realm | default "") }}
{{- $_ := set $release "nodes" .Values.nodes }}
{{- $_ := set $release "dataGroups" (.Values.dataGroups | default 4) }}
{{- $_ := set $release "removedNodes" (.Values.removedNodes | default list) }}
{{- $_ := set $release "lostNodes" (.Values.lostNodes | default list) }}
{{- $_ := set $release "allowNoSpare" ($automation.allowNoSpare | default false) }}
{{- $_ := set $release "restoreFrom" ((.Values.restore).from | default list) }}
{{- if (.Values.restore).vaultCopies }}{{ $_ := set $release "restoreVaultCopies" true }}{{ end }}
{{- if (.Values.restore).retainedVolumes }}{{ $_ := set $release "retainedVolumes" true }}{{ end }}
{{- $_ := set $release "clients" (include "eunoe.clients" . | fromJsonArray) }}
{{- $_ := set $release "operatorKeyGeneration" ($automation.operatorKeyGeneration | default 0) }}
{{- with (.Values.certManager).trustBundle }}{{ $_ := set $release "trustBundle" . }}{{ end }}
{{- if (.Values.replicas).count }}{{ $_ := set $release "replicas" .Values.replicas }}{{ end }}
{{- if .Values.recommended }}{{ $_ := set $release "recommended" true }}{{ end }}
{{- $_ := set $release "requiresPolicy" (not (empty (include "eunoe.requiresPolicy" .))) }}
{{- if include "eunoe.labelsVolumes" . }}{{ $_ := set $release "labelsVolumes" true }}{{ end }}
{{- if kindIs "string" .Values.leaderSite }}{{ $_ := set $release "leaderSite" .Values.leaderSite }}{{ end }}
{{- $_ := set $release "storageSize" .Values.storage.size }}
{{- $_ := set $release "stepTimeoutSeconds" ($automation.stepTimeoutSeconds | default 240) }}
{{- with (.Values.certManager).issuerRef }}{{ $_ := set $release "issuerRef" . }}{{ end }}
{{- with include "eunoe.operatorSecret" . }}{{ $_ := set $release "operatorSecret" . }}{{ end }}
{{- toJson $release }}
{{- end }}

{{/*
A job's pod template up to its containers. Jobs handle keys, so they run only in the regions of the nodes.
Arguments: (list $ serviceAccount), where no account means no access to Kubernetes.
*/}}
{{- define "eunoe.jobPod" -}}
{{- $root := index . 0 -}}
metadata:
  labels: {{- include "eunoe.hookLabels" (list $root "job") | nindent 4 }}
  {{- include "eunoe.podMetadata" $root | nindent 2 }}
spec:
  restartPolicy: Never
  # Every step can be repeated, so a job needs no time to end.
  terminationGracePeriodSeconds: 1
  {{- with index . 1 }}
  serviceAccountName: {{ . }}
  {{- end }}
  automountServiceAccountToken: {{ not (empty (index . 1)) }}
  {{- include "eunoe.pod" (list $root dict) | nindent 2 }}
  {{- with include "eunoe.jobAffinity" $root | fromYaml }}
  affinity:
    nodeAffinity: {{- toYaml . | nindent 6 }}
  {{- end }}
{{- end }}

{{/* A container that runs `eunoe`. Arguments: (list $ name arguments). */}}
{{- define "eunoe.command" -}}
{{- $root := index . 0 -}}
name: {{ index . 1 }}
{{ include "eunoe.container" $root }}
command: [eunoe]
args: {{ index . 2 | toJson }}
resources: {{- include "eunoe.jobResources" $root | nindent 2 }}
{{- end }}

{{/* The pod template of one step. Arguments: (list $ serviceAccount step). */}}
{{- define "eunoe.stepPod" -}}
{{- $root := index . 0 -}}
{{- $version := printf "--required-image-version=%s" $root.Chart.AppVersion -}}
{{ include "eunoe.jobPod" . }}
  containers:
    - {{ include "eunoe.command" (list $root (index . 2) (list "kubernetes" (index . 2) $version)) | indent 6 | trim }}
      env:
        - name: EUNOE_HELM_RELEASE
          value: {{ include "eunoe.release" $root | quote }}
{{- end }}

{{/* A service account with rights in the namespace. Arguments: (list $ name annotations rules). */}}
{{- define "eunoe.account" -}}
{{- $root := index . 0 }}
{{- $name := index . 1 }}
{{- $metadata := dict "name" $name "labels" (include "eunoe.hookLabels" (list $root "job") | fromYaml) "annotations" (index . 2) -}}
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml $metadata | nindent 2 }}
automountServiceAccountToken: false
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules: {{- toYaml (index . 3) | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}}
subjects: [{kind: ServiceAccount, name: {{ $name }}, namespace: {{ $root.Release.Namespace | quote }}}]
{{- end }}
