{{- /* In a restore, a job on each old node's volume hands its share of the root key to the first new node. */}}
{{- range (.Values.restore).from }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "eunoe.node" (list $ .) }}-hand-over-{{ $.Release.Revision }}
  labels: {{- include "eunoe.hookLabels" (list $ "hand-over") | nindent 4 }}
spec:
  template:
    metadata:
      # The labels of the old node, so that its Service and the network policy apply.
      labels: {{- include "eunoe.labels" $ | nindent 8 }}
        eunoe/node: {{ .id | quote }}
        eunoe/hand-over: "true"
        {{- include "eunoe.dataPodMetadata" $ | nindent 6 }}
    spec:
      restartPolicy: OnFailure
      {{- with include "eunoe.serviceAccount" $ }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      {{- include "eunoe.pod" (list $ .) | nindent 6 }}
      {{- with include "eunoe.nodeAffinity" (list $ .) | fromYaml }}
      affinity:
        nodeAffinity: {{- toYaml . | nindent 10 }}
      {{- end }}
      initContainers:
        - {{ include "eunoe.configure" (list $ list) | indent 10 | trim }}
            - {name: data, mountPath: /var/lib/eunoe}
      containers:
        - name: hand-over
          args: [release-share, --to, /etc/eunoe/to.toml]
          ports: [{name: peer, containerPort: 7401}]
          resources: {{- include "eunoe.jobResources" $ | nindent 12 }}
          {{- include "eunoe.nodeContainer" (list $) | nindent 10 }}
            - {name: data, mountPath: /var/lib/eunoe}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: data-{{ include "eunoe.node" (list $ .) }}-0}
        {{- include "eunoe.volumes" (list $ . $.Release.Name (first $.Values.nodes)) | nindent 8 }}
{{- end }}
