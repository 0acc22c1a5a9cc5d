{{- range $role, $values := dict "master" .Values.masters "worker" .Values.workers }}
{{- $name := print (include "ipfs-kit.name" $) "-" $role }}
{{- $labels := printf "{ %s, app.kubernetes.io/component: %s }" (include "ipfs-kit.labels" $) $role }}
{{- $derived := include "ipfs-kit.settings" (dict "root" $ "role" $role "values" $values) | fromYaml }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  clusterIP: None
  # Members must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{ $labels }}
  ports: [{ name: cluster, port: 4701 }]
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  maxUnavailable: 1
  selector: { matchLabels: {{ $labels }} }
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  labels: {{ $labels }}
spec:
  replicas: {{ .replicas }}
  serviceName: {{ $name }}
  # No master is ready without a quorum, so an ordered start would wait forever.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: { whenScaled: Retain, whenDeleted: Retain }
  selector: { matchLabels: {{ $labels }} }
  template:
    metadata:
      labels: {{ $labels }}
      annotations: {{ toJson .podAnnotations }}
    spec:
      {{- include "ipfs-kit.pod" $ | nindent 6 }}
      # The pause container is then PID 1, and reaps the orphans of killed jobs.
      shareProcessNamespace: true
      terminationGracePeriodSeconds: 90
      nodeSelector: {{ toJson .nodeSelector }}
      tolerations: {{ toJson .tolerations }}
      affinity: {{ toJson .affinity }}
      topologySpreadConstraints:
        {{- range $key, $policy := dict "topology.kubernetes.io/zone" .spread.zones "kubernetes.io/hostname" .spread.hosts }}
        {{- if $policy }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $policy }}
          labelSelector: { matchLabels: {{ $labels }} }
        {{- end }}
        {{- end }}
      containers:
        - name: ipfs-kit
          {{- include "ipfs-kit.container" $ | nindent 10 }}
          args: [up, --init]
          env:
            - name: POD_NAME
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: NODE_NAME
              valueFrom: { fieldRef: { fieldPath: spec.nodeName } }
            - name: NODE_ZONE
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['topology.kubernetes.io/zone']" } }
            {{- range $key, $value := mergeOverwrite $derived $.Values.settings .settings }}
            - name: IPFS_KIT_{{ $key | replace "." "_" | upper }}
              {{- /* Helm reads numbers as floats, and would print a million as 1e+06. */}}
              value: {{ kindIs "float64" $value | ternary (toJson $value) (join "," $value) | quote }}
            {{- end }}
          ports:
            - { name: cluster, containerPort: 4701 }
            - { name: api, containerPort: 4702 }
          startupProbe:
            httpGet: { path: /healthz, port: api }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 150
          livenessProbe:
            httpGet: { path: /healthz, port: api }
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet: { path: /readyz, port: api }
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 3
          resources: {{ toJson .resources }}
          volumeMounts:
            - { name: data, mountPath: /var/lib/ipfs-kit }
            - { name: secrets, mountPath: /etc/ipfs-kit, readOnly: true }
            {{- range .extraVolumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - name: secrets
          secret:
            secretName: {{ include "ipfs-kit.secret" $ }}
            defaultMode: 0440
            items:
              - { key: member-secret, path: member-secret }
              - { key: metrics-token, path: metrics-token }
              {{- if eq $role "master" }}
              - { key: master-secret, path: master-secret }
              - { key: api-token, path: api-token }
              {{- end }}
        {{- range .extraVolumes }}
        - {{ toJson . }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ .storage.size }} } }
        {{- with .storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
{{- end }}
