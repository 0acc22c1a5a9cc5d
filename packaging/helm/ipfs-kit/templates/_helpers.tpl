{{/* A StatefulSet with a name of more than 52 characters can't create pods. */}}
{{- define "ipfs-kit.name" -}}
{{- $name := ternary .Release.Name (print .Release.Name "-ipfs-kit") (contains "ipfs-kit" .Release.Name) -}}
{{- if gt (len $name) 45 }}{{ trunc 36 $name }}-{{ sha256sum $name | trunc 8 }}{{ else }}{{ $name }}{{ end -}}
{{- end }}

{{- define "ipfs-kit.domain" -}}
{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "ipfs-kit.secret" -}}
{{ .Values.existingSecret | default (include "ipfs-kit.name" .) }}
{{- end }}

{{/* Entries of a flow mapping. Selectors use them too, so they must never change. */}}
{{- define "ipfs-kit.labels" -}}
app.kubernetes.io/name: ipfs-kit, app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "ipfs-kit.pod" -}}
automountServiceAccountToken: false
# The variables for a Service named ipfs-kit-* would look like settings.
enableServiceLinks: false
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: { type: RuntimeDefault }
{{- end }}

{{- define "ipfs-kit.container" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The node settings that the chart derives. It takes the root context, the role and the role's values. */}}
{{- define "ipfs-kit.settings" -}}
{{- $name := include "ipfs-kit.name" .root }}
{{- $domain := include "ipfs-kit.domain" .root }}
{{- $size := .values.storage.size -}}
role: {{ .role }}
name: $(POD_NAME)
host: $(NODE_NAME)
zone: $(NODE_ZONE)
advertise: $(POD_NAME).{{ $name }}-{{ .role }}.{{ $domain }}:4701
storage.max: {{ regexFind "[0-9]+" $size | mul 921 }}{{ hasSuffix "Ti" $size | ternary "GiB" "MiB" }}
cluster.seeds: {{ $name }}-master.{{ $domain }}:4701
cluster.secret_file: /etc/ipfs-kit/member-secret
api.listen: 0.0.0.0:4702
api.expose: true
api.metrics_token_file: /etc/ipfs-kit/metrics-token
{{- if .root.Values.gateway.enabled }}
gateway.listen: 0.0.0.0:8080
{{- $ingress := .root.Values.gateway.ingress }}
{{- with first $ingress.hosts }}
{{- if not (hasPrefix "*" .) }}
gateway.url: http{{ if $ingress.tlsSecret }}s{{ end }}://{{ . }}
{{- end }}
{{- end }}
{{- end }}
{{- if eq .role "master" }}
cluster.masters: {{ ternary .values.replicas 0 .root.Values.bootstrap }}
cluster.master_secret_file: /etc/ipfs-kit/master-secret
api.token_file: /etc/ipfs-kit/api-token
{{- if .root.Values.dashboard.enabled }}
dashboard.listen: 0.0.0.0:4703
{{- end }}
{{- end }}
{{- end }}
