{{- if .Values.monitoring.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "ipfs-kit.name" . }}
  labels: {{ toJson .Values.monitoring.labels }}
spec:
  selector: { matchLabels: { {{ include "ipfs-kit.labels" . }} } }
  podMetricsEndpoints:
    - port: api
      authorization:
        credentials: { name: {{ include "ipfs-kit.secret" . }}, key: metrics-token }
      # The rules expect one job for each cluster, whose name begins with "ipfs-kit".
      relabelings:
        - { targetLabel: job, replacement: ipfs-kit/{{ .Release.Namespace }}/{{ .Release.Name }} }
        - { targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ipfs-kit.name" $ }}
  labels: {{ toJson $.Values.monitoring.labels }}
spec:
  {{- nindent 2 . }}
{{- end }}
{{- end }}
