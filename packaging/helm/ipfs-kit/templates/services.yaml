{{- $prefix := include "ipfs-kit.name" . }}
{{- $labels := include "ipfs-kit.labels" . }}
{{- range $listener, $port := dict "api" 4702 "dashboard" 4703 "gateway" 8080 }}
{{- $values := get $.Values $listener }}
{{- if or (eq $listener "api") $values.enabled }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $prefix }}-{{ $listener }}
  labels: { {{ $labels }} }
spec:
  ports: [{ name: http, port: {{ $port }} }]
  {{- if eq $listener "dashboard" }}
  # A login is valid on one node only, and the dashboard also works without a quorum.
  selector: { {{ $labels }}, statefulset.kubernetes.io/pod-name: {{ $prefix }}-master-0 }
  publishNotReadyAddresses: true
  {{- else if and (eq $listener "gateway") $.Values.workers.replicas }}
  selector: { {{ $labels }}, app.kubernetes.io/component: worker }
  {{- else }}
  selector: { {{ $labels }}, app.kubernetes.io/component: master }
  {{- end }}
{{- if $values.ingress.hosts }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ $prefix }}-{{ $listener }}
  labels: { {{ $labels }} }
  annotations: {{ toJson $values.ingress.annotations }}
spec:
  {{- with $values.ingress.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  {{- with $values.ingress.tlsSecret }}
  tls: [{ secretName: {{ quote . }}, hosts: {{ toJson $values.ingress.hosts }} }]
  {{- end }}
  rules:
    {{- range $values.ingress.hosts }}
    - host: {{ quote . }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend: { service: { name: {{ $prefix }}-{{ $listener }}, port: { name: http } } }
    {{- end }}
{{- end }}
{{- end }}
{{- end }}
