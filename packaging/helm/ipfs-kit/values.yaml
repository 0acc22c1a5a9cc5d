image:
  # Required: where you pushed the image built from the Containerfile.
  repository: ""
  # Empty means the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
  # For example, [{ name: registry }].
  pullSecrets: []

# Whether the masters found a cluster when all their volumes are empty. Set it to false after the install.
bootstrap: true

# A Secret with the keys member-secret, master-secret, api-token and metrics-token, each of 64 hex digits.
# Empty means that the chart generates one.
existingSecret: ""

clusterDomain: cluster.local

# Node settings for all members, by their dotted names. Each role's own `settings` override them.
settings:
  # Long enough for a pod and its volume to move to another machine.
  cluster.repair_grace: 10m

masters:
  replicas: 3
  # The size is in Gi or Ti, and storage.max defaults to 90% of it. Neither field can change after the install.
  storage: { size: 20Gi, className: "" }
  resources:
    requests: { cpu: 250m, memory: 1Gi }
    limits: { memory: 2Gi }
  settings: {}
  # DoNotSchedule leaves a pod pending if it would make the spread uneven. Set zones to null if nodes have no zone label.
  spread: { zones: ScheduleAnyway, hosts: ScheduleAnyway }
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podAnnotations: {}
  # For files that settings name, such as remotes.credentials_file.
  extraVolumes: []
  extraVolumeMounts: []

workers:
  replicas: 3
  storage: { size: 100Gi, className: "" }
  resources:
    requests: { cpu: 250m, memory: 512Mi }
    limits: { memory: 2Gi }
  settings: {}
  spread: { zones: ScheduleAnyway, hosts: ScheduleAnyway }
  nodeSelector: {}
  tolerations: []
  affinity: {}
  podAnnotations: {}
  extraVolumes: []
  extraVolumeMounts: []

# Jobs that drain members before an upgrade or a rollback lowers `replicas`, and remove them afterwards.
scaleHooks:
  enabled: true

# Each of these has a Service, and an Ingress if it has hosts. The gateway's first host gives gateway.url.
api:
  ingress: { hosts: [], className: "", tlsSecret: "", annotations: {} }
gateway:
  enabled: true
  ingress: { hosts: [], className: "", tlsSecret: "", annotations: {} }
dashboard:
  enabled: true
  ingress: { hosts: [], className: "", tlsSecret: "", annotations: {} }

# Needs the Prometheus Operator.
monitoring:
  enabled: false
  # The labels by which your Prometheus selects PodMonitors and PrometheusRules.
  labels: {}
  # --set-file monitoring.rules=packaging/monitoring/prometheus-rules.yml
  rules: ""
