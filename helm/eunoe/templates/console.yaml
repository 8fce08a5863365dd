{{- if (.Values.console).enabled }}
{{- $console := .Values.console }}
{{- $name := printf "%s-console" .Release.Name }}
{{- $labels := include "eunoe.hookLabels" (list . "console") }}
{{- $bundle := (.Values.certManager).trustBundle }}
{{- $oidc := $console.oidc | default dict }}
{{- $secrets := dict "dpo" (printf "%s-client-console" .Release.Name) "operator" (include "eunoe.operatorSecret" .) }}
{{- /* With sign-in, the console calls with its users' tokens and gets no key. */}}
{{- $roles := ternary dict $secrets (not (empty $oidc.issuer)) }}
{{- $endpoints := list }}
{{- range .Values.nodes }}{{ $endpoints = append $endpoints (include "eunoe.address" (list $ . 7400)) }}{{ end }}
{{- $arguments := list "console" "--context=/etc/eunoe/context.toml" (printf "--tenant=%s" $console.tenant) }}
{{- if $oidc.issuer }}
  {{- $arguments = concat $arguments (list "--listen=0.0.0.0:7490" (printf "--public-url=%s" $console.publicUrl) (printf "--oidc-issuer=%s" $oidc.issuer) (printf "--oidc-client-id=%s" $oidc.clientId)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
data:
  {{- with $bundle }}
  ca.crt: {{ quote . }}
  {{- end }}
  context.toml: |
    endpoints = {{ toJson $endpoints }}
    ca = "ca.crt"
    server_name = "eunoe.internal"
    {{- range $role, $_ := $roles }}

    [roles.{{ $role }}]
    cert = "{{ $role }}.crt"
    key = "{{ $role }}.key"
    {{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  # Sign-ins and tickets are only in one process's memory.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- $labels | nindent 6 }}
  template:
    metadata:
      labels: {{- $labels | nindent 8 }}
        {{- include "eunoe.podMetadata" . | nindent 6 }}
    spec:
      automountServiceAccountToken: false
      {{- include "eunoe.pod" (list . dict) | nindent 6 }}
      {{- with include "eunoe.jobAffinity" . | fromYaml }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      containers:
        - name: console
          {{- include "eunoe.container" . | nindent 10 }}
          command: [eunoe]
          args: {{ concat $arguments ($console.extraArgs | default list) | toJson }}
          {{- if $oidc.issuer }}
          ports: [{name: console, containerPort: 7490}]
          readinessProbe: {tcpSocket: {port: console}}
          {{- end }}
          resources: {{ $console.resources | default (dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" "2Gi")) | toJson }}
          volumeMounts:
            - {name: context, mountPath: /etc/eunoe, readOnly: true}
            {{- if $console.secret }}
            - {name: files, mountPath: /etc/eunoe-console, readOnly: true}
            {{- end }}
      volumes:
        - name: context
          projected:
            defaultMode: 0440
            sources:
              - configMap: {name: {{ $name }}}
              {{- if not $bundle }}
              - secret: {name: {{ $secrets.dpo }}, items: [{key: ca.crt, path: ca.crt}]}
              {{- end }}
              {{- range $role, $secret := $roles }}
              - secret:
                  name: {{ $secret }}
                  items: [{key: tls.crt, path: {{ $role }}.crt}, {key: tls.key, path: {{ $role }}.key}]
              {{- end }}
        {{- with $console.secret }}
        - name: files
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
{{- if $oidc.issuer }}
---
# Without sign-in, the console listens only on loopback, because its access key is in the pod's log.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{- $labels | nindent 4 }}
spec:
  selector: {{- $labels | nindent 4 }}
  ports: [{name: console, port: 7490, targetPort: console}]
{{- end }}
{{- end }}
