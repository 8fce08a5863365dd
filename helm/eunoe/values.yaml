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

# Ids that `eunoe cluster remove` has removed. An upgrade that drops several nodes, or one of two, must list them.
removedNodes: []

# Schedules each node only on machines in the country of its site.
residency:
  # false lets a pod run on any machine that `nodeSelector` and `affinity` allow, even outside the EU.
  enabled: true
  # The label that holds a machine's region.
  regionLabel: topology.kubernetes.io/region
  # Values of that label by country, in addition to the EU regions in files/regions.json.
  extraRegions: {}
  #  de: [fra-dc1, muc-dc2]
  #  "no": [norwayeast]               # quoted, because YAML reads no as false
  # Refuses an upgrade whose affinity excludes a node's machine. Needs permission to get and list Node objects.
  checkMachines: true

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
podAnnotations: {}
podLabels: {}
# Applies to all nodes. A node's own `nodeSelector` overrides equal keys.
nodeSelector: {}
# Applies in addition to `residency` and to the rule of one node per machine.
affinity: {}

podDisruptionBudget:
  # Defaults to all nodes but one, and at least a majority.
  minAvailable: null

# The service for clients.
service:
  # NodePort and LoadBalancer create the service RELEASE-external, with only the client port.
  type: ClusterIP
  annotations: {}
  loadBalancerSourceRanges: []

hooks:
  # Runs `eunoed check-config` for each node before an install or upgrade changes anything.
  checkConfig: true
  # The limit for each check and for `helm test`, including scheduling and pulling the image.
  timeoutSeconds: 240
  resources:
    # No processor request, so that a check fits on a machine whose cores are all reserved.
    requests: {cpu: "0", memory: 64Mi}
    limits: {memory: 256Mi}

networkPolicy:
  # Nodes can always reach each other. `clients` may reach the client port, and `metrics` the admin port.
  # Both are lists of NetworkPolicyPeer. An empty list allows no traffic, except that of `helm test`.
  enabled: true
  clients:
    - namespaceSelector: {}
  metrics: []

prometheus:
  # Creates a ServiceMonitor and a PrometheusRule for Prometheus Operator.
  enabled: false
  labels: {}

grafana:
  # Creates a ConfigMap with the dashboard, for Grafana's sidecar.
  enabled: false
  # Added to the label grafana_dashboard: "1", or overriding it.
  labels: {}
  annotations: {}
