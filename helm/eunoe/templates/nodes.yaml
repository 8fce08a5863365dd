{{- /* One StatefulSet per node: each has its own id, certificate, site and volume, and any can be removed. */}}
{{- range .Values.nodes }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "eunoe.node" (list $ .) }}
  labels: {{- include "eunoe.labels" $ | nindent 4 }}
spec:
  serviceName: {{ include "eunoe.node" (list $ .) }}
  replicas: 1
  # A rolling update would restart all nodes concurrently, so the operator deletes one pod at a time.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "eunoe.selector" $ | nindent 6 }}
      eunoe/node: {{ .id | quote }}
  template:
    metadata:
      labels: {{- include "eunoe.labels" $ | nindent 8 }}
        eunoe/node: {{ .id | quote }}
        {{- include "eunoe.podMetadata" $ | nindent 6 }}
    spec:
      {{- with include "eunoe.serviceAccount" $ }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      {{- include "eunoe.pod" (list $ .) | nindent 6 }}
      # Allow time to transfer leaderships before stopping.
      terminationGracePeriodSeconds: 90
      affinity: {{- include "eunoe.affinity" (list $ .) | nindent 8 }}
      containers:
        - name: eunoed
          {{- include "eunoe.container" $ | nindent 10 }}
          args: [--config, /etc/eunoe/eunoed.toml]
          {{- with $.Values.extraEnv }}
          env: {{- toYaml . | nindent 12 }}
          {{- end }}
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
            - {name: admin, containerPort: 7402}
          # Start-up replays the Raft log and may install a snapshot for each group.
          startupProbe:
            httpGet: {path: /startupz, port: admin}
            periodSeconds: 5
            failureThreshold: 720
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
            timeoutSeconds: 3
          livenessProbe:
            httpGet: {path: /livez, port: admin}
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          resources: {{- toYaml $.Values.resources | nindent 12 }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/eunoe}
            - {name: config, mountPath: /etc/eunoe, readOnly: true}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- include "eunoe.volumes" (list $ . $.Release.Name) | nindent 8 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $.Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ $.Values.storage.size }}
{{- end }}
