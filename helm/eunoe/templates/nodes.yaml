{{- /* One StatefulSet per node: each has its own id, certificate, site and volume, and any can be removed. */}}
{{- $retention := dict "name" "EUNOE_VOLUME_RETENTION" "value" (include "eunoe.retention" .) }}
{{- range $place, $node := .Values.nodes }}
{{- $restore := ternary ($.Values.restore | default dict) dict (eq $place 0) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "eunoe.node" (list $ .) }}
  labels: {{- include "eunoe.labels" $ | nindent 4 }}
spec:
  serviceName: {{ include "eunoe.node" (list $ .) }}
  replicas: 1
  # A rolling update would restart all nodes concurrently, so the last hook deletes one pod at a time.
  updateStrategy: {type: OnDelete}
  selector:
    matchLabels: {{- include "eunoe.selector" $ | nindent 6 }}
      eunoe/node: {{ .id | quote }}
  template:
    metadata:
      labels: {{- include "eunoe.labels" $ | nindent 8 }}
        eunoe/node: {{ .id | quote }}
        # Makes the pod outdated when the configuration changes. A change of members needs no restart.
        eunoe/config: {{ print ($.Values.config | default "") (include "eunoe.grantTables" $) (empty $.Values.recommended | ternary "" "recommended") | sha256sum | trunc 16 | quote }}
        {{- if ($.Values.certManager).trustBundle }}
        # A restart ensures that all nodes have completed one stage of replacing the authority before the next.
        eunoe/trust: {{ toJson $.Values.certManager | sha256sum | trunc 16 | quote }}
        {{- end }}
        {{- include "eunoe.dataPodMetadata" $ | nindent 6 }}
    spec:
      {{- with include "eunoe.serviceAccount" $ }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      {{- include "eunoe.pod" (list $ .) | nindent 6 }}
      # Allow time to transfer leaderships before stopping.
      terminationGracePeriodSeconds: 90
      affinity: {{- include "eunoe.affinity" (list $ .) | nindent 8 }}
      {{- if include "eunoe.automated" $ }}
      {{- $flags := list }}
      {{- if include "eunoe.checksMachine" $ }}
        {{- $flags = list "--machine=$(MACHINE)" (printf "--region-label=%s" (include "eunoe.regionLabel" $)) }}
      {{- end }}
      {{- range $restore.from }}
        {{- $flags = append $flags (printf "--restore-from=%s" (include "eunoe.address" (list $ . 7401))) }}
      {{- end }}
      {{- if $restore.vaultCopies }}{{ $flags = append $flags "--restore" }}{{ end }}
      initContainers:
        - {{ include "eunoe.configure" (list $ $flags) | indent 10 | trim }}
            - {name: data, mountPath: /var/lib/eunoe}
            {{- if include "eunoe.checksMachine" $ }}
            - {name: account, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
            {{- end }}
        {{- if and $restore (include "eunoe.restores" $) }}
        - name: restore
          args:
            - restore
            - --unless-started
            {{- with $restore.data }}
            - {{ printf "--data=%s" . | quote }}
            {{- end }}
            {{- with $restore.at }}
            - {{ printf "--at=%s" . | quote }}
            {{- end }}
            {{- with get $restore "keys" }}
            - {{ printf "--keys=%s" . | quote }}
            {{- end }}
            {{- if $restore.spread }}
            - --spread
            {{- end }}
            {{- if $restore.vaultCopies }}
            - --use-vault-copies
            {{- end }}
            {{- range $restore.oldVaults }}
            - {{ printf "--old-vault=%v=%s" .id .file | quote }}
            {{- end }}
            {{- range $.Values.lostNodes }}
            - --lost={{ . }}
            {{- end }}
          resources: {{- toYaml $.Values.resources | nindent 12 }}
          {{- include "eunoe.nodeContainer" (list $) | nindent 10 }}
            - {name: data, mountPath: /var/lib/eunoe}
        {{- end }}
      {{- end }}
      containers:
        - name: eunoed
          args: [--config, /etc/eunoe/eunoed.toml]
          ports:
            - {name: client, containerPort: 7400}
            - {name: peer, containerPort: 7401}
            - {name: admin, containerPort: 7402}
          # Start-up replays the Raft log and may install a snapshot for each group.
          startupProbe:
            httpGet: {path: /startupz, port: admin}
            periodSeconds: 2
            failureThreshold: 1800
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
          {{- include "eunoe.nodeContainer" (list $ $retention) | nindent 10 }}
            - {name: data, mountPath: /var/lib/eunoe}
      volumes:
        {{- include "eunoe.volumes" (list $ . $.Release.Name) | nindent 8 }}
        {{- if include "eunoe.checksMachine" $ }}
        - name: account
          projected:
            sources:
              - serviceAccountToken: {path: token}
              - configMap: {name: kube-root-ca.crt}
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
