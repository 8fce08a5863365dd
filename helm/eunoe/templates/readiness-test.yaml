# `helm test`: every node must resolve by its name and report that it serves.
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
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  restartPolicy: Never
  activeDeadlineSeconds: {{ (.Values.hooks).timeoutSeconds | default 240 }}
  {{- include "eunoe.pod" (list . dict) | nindent 2 }}
  containers:
    - name: test
      {{- include "eunoe.container" . | nindent 6 }}
      resources: {{- toYaml ((.Values.hooks).resources | default dict) | nindent 8 }}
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
          done
          exit $status
        - test
      args:
        {{- range .Values.nodes }}
        - {{ include "eunoe.address" (list $ . 7402) }}
        {{- end }}
