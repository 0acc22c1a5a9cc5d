{{- if not .Values.existingSecret }}
{{- $name := include "ipfs-kit.name" . }}
{{- $existing := (lookup "v1" "Secret" .Release.Namespace $name).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: { {{ include "ipfs-kit.labels" . }} }
  # It outlives the release, as the volumes do.
  annotations: { helm.sh/resource-policy: keep }
data:
  {{- range list "member-secret" "master-secret" "api-token" "metrics-token" }}
  {{ . }}: {{ get $existing . | default (randBytes 32 | sha256sum | b64enc) }}
  {{- end }}
{{- end }}
