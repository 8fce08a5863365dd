# `helm test`: every node must resolve by its name and report that it serves. With an operator's certificate, each
# must also answer a call over mutual TLS.
{{- $operator := include "eunoe.operatorSecret" . }}
apiVersion: v1
kind: Pod
metadata:
  name: {{ .Release.Name }}-test
  labels: {{- include "eunoe.hookLabels" (list . "test") | nindent 4 }}
    {{- with .Values.podLabels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-delete-policy: before-hook-creation
    argocd.argoproj.io/hook: Skip
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: {{ (.Values.hooks).timeoutSeconds | default 240 | int }}
  automountServiceAccountToken: false
  {{- include "eunoe.pod" (list . dict) | nindent 2 }}
  {{- with include "eunoe.jobAffinity" . | fromYaml }}
  affinity:
    nodeAffinity: {{- toYaml . | nindent 6 }}
  {{- end }}
  containers:
    - name: test
      {{- include "eunoe.container" . | nindent 6 }}
      resources: {{- include "eunoe.jobResources" . | nindent 8 }}
      # The image has no HTTP client other than bash.
      command:
        - bash
        - -c
        - |
          readyz() {
              exec 3<>"/dev/tcp/${1/://}" && printf 'GET /readyz HTTP/1.1\r\nHost: %s\r\nConnection: close\r\n\r\n' "$1" >&3 && cat <&3
          }
          export -f readyz
          status=0
          for address; do
              reply=$(timeout 10 bash -c 'readyz "$0"' "$address" 2>&1)
              [[ $reply == HTTP/1.?\ 200* ]] || status=1
              reply=${reply##*$'\r\n'}
              echo "$address: ${reply:-no response}"
              {{- if $operator }}
              cluster=$(eunoe cluster status --context /etc/eunoe/context.toml --endpoint "${address%:*}:7400") || status=1
              {{- end }}
          done
          echo "${cluster:-}"
          exit $status
        - test
      args:
        {{- range .Values.nodes }}
        - {{ include "eunoe.address" (list $ . 7402) }}
        {{- end }}
      {{- with $operator }}
      volumeMounts: [{name: operator, mountPath: /etc/eunoe, readOnly: true}]
  volumes: [{name: operator, secret: {secretName: {{ . }}, defaultMode: 0440}}]
      {{- end }}
