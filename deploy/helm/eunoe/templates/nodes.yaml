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
    spec:
      {{- if or $.Values.serviceAccount.create $.Values.serviceAccount.name }}
      serviceAccountName: {{ $.Values.serviceAccount.name | default $.Release.Name | quote }}
      {{- end }}
      automountServiceAccountToken: false
      enableServiceLinks: false
      # Allow time to transfer leaderships before stopping.
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        # Avoid loosening file permissions on each mount: root key shares must stay private.
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      {{- with $.Values.imagePullSecrets }}
      imagePullSecrets: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      {{- with .nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $.Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      # Two nodes on one machine would fail together.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "eunoe.selector" $ | nindent 18 }}
      containers:
        - name: eunoed
          image: "{{ $.Values.image.repository }}:{{ $.Values.image.tag | default $.Chart.AppVersion }}"
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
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
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/eunoe}
            - {name: config, mountPath: /etc/eunoe, readOnly: true}
            {{- with $.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        # Kubernetes updates renewed certificates in this volume, and the node reloads them.
        - name: config
          projected:
            defaultMode: 0440
            sources:
              - configMap:
                  name: {{ $.Release.Name }}
                  items: [{key: node-{{ .id }}.toml, path: eunoed.toml}]
              - secret:
                  name: {{ include "eunoe.node" (list $ .) }}
                  items:
                    - {key: ca.crt, path: ca.crt}
                    - {key: tls.crt, path: tls.crt}
                    - {key: tls.key, path: tls.key}
        {{- with $.Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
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
