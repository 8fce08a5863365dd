# See docs/operations/kubernetes.md for these values and the install procedure.

image:
  repository: eunoe
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# The permanent identity of the data: 32 hexadecimal digits.
realm: ""

# One entry per node. Never reuse an id.
nodes: []
#  - id: 1
#    site: de/fra/fra1                # must match the node's certificate
#    spkiSha256: 0123…                # SHA-256 of the node's public key
#    nodeSelector:                    # selects the machines at that site
#      topology.kubernetes.io/zone: europe-west3-a
#    join: true                       # join a running cluster instead of bootstrapping

# Number of Raft groups that store messages. Fixed permanently at the first start. Defaults to 4.
dataGroups: null

# Whole tables of eunoed.toml, applied to all nodes, such as `[backup]`, `[vault]` and `[limits]`.
# The chart sets `[listen]` and `[tls]`.
config: ""
# Volumes, mounts and environment variables that `config` needs, in pod spec syntax.
extraVolumes: []
extraVolumeMounts: []
extraEnv: []

# The pods' service account, through which they get a role for the backup bucket.
serviceAccount:
  create: false
  # Defaults to the release's name if `create` is true, and otherwise to the namespace's default account.
  name: ""
  # Annotations of the created account, such as eks.amazonaws.com/role-arn.
  annotations: {}

storage:
  # Must provide ext4 or xfs volumes that are never snapshotted. null selects the default storage class.
  className: null
  size: 100Gi

resources:
  requests:
    cpu: "1"
    memory: 1Gi
  limits:
    memory: 2Gi

priorityClassName: ""
tolerations: []

networkPolicy:
  # Nodes can always reach each other. `clients` may reach the client port, and `metrics` the admin port.
  # Both are lists of NetworkPolicyPeer. An empty list allows no traffic.
  enabled: true
  clients:
    - namespaceSelector: {}
  metrics: []

prometheus:
  # Creates a ServiceMonitor and a PrometheusRule for Prometheus Operator.
  enabled: false
  labels: {}
