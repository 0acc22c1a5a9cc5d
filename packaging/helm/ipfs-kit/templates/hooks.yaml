{{- /* Rendered even if nothing shrinks, because a rollback runs the hooks of the revision that it returns to. */}}
{{- if .Values.scaleHooks.enabled }}
{{- $name := include "ipfs-kit.name" . }}
{{- range $phase, $action := dict "pre" "drain" "post" "remove" }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-{{ $action }}
  labels: { {{ include "ipfs-kit.labels" $ }} }
  annotations:
    helm.sh/hook: {{ $phase }}-upgrade,{{ $phase }}-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  # After an upgrade, the master that the job calls may be restarting.
  backoffLimit: {{ eq $phase "post" | ternary 6 1 }}
  template:
    metadata:
      labels: { {{ include "ipfs-kit.labels" $ }}, app.kubernetes.io/component: hook }
    spec:
      {{- include "ipfs-kit.pod" $ | nindent 6 }}
      restartPolicy: Never
      nodeSelector: {{ toJson $.Values.masters.nodeSelector }}
      tolerations: {{ toJson $.Values.masters.tolerations }}
      containers:
        - name: {{ $action }}
          {{- include "ipfs-kit.container" $ | nindent 10 }}
          args:
            # The only master that scaling never demotes.
            - --api={{ $name }}-master-0.{{ $name }}-master.{{ include "ipfs-kit.domain" $ }}:4702
            - --token-file=/etc/ipfs-kit/api-token
            - --yes
            - node
            - scale
            - {{ $name }}-master-
            - {{ quote $.Values.masters.replicas }}
            - {{ $name }}-worker-
            - {{ quote $.Values.workers.replicas }}
            {{- if eq $phase "post" }}
            - --remove
            {{- end }}
          resources:
            requests: { cpu: 10m, memory: 64Mi }
            limits: { memory: 256Mi }
          volumeMounts: [{ name: secrets, mountPath: /etc/ipfs-kit, readOnly: true }]
      volumes:
        - name: secrets
          secret:
            secretName: {{ include "ipfs-kit.secret" $ }}
            defaultMode: 0440
            items: [{ key: api-token, path: api-token }]
{{- end }}
{{- end }}
