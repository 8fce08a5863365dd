# See docs/operations/kubernetes.md for these values and the install procedure.

image:
  repository: eunoe
  # Defaults to the chart's appVersion.
  tag: ""
  pullPolicy: IfNotPresent
imagePullSecrets: []

# Gives each data group three replicas, which cannot be undone. The jobs promote only as many voters as there are
# replicas, so a further node is a spare. Needs three nodes. A change restarts the nodes.
recommended: false

# The permanent identity of the data: 32 hexadecimal digits. If it is empty, the first install chooses one.
realm: ""

# One entry per node. An upgrade adds and removes members to match. Never reuse an id.
nodes: []
#  - id: 1
#    site: de/fra/fra1                # country/place/facility
#    nodeSelector:                    # optional: selects the machines at that site
#      topology.kubernetes.io/zone: europe-west3-a
#    keyGeneration: 0                 # raise it to give the node a new key
#    spkiSha256: 0123…                # only with your own certificates: SHA-256 of the node's public key
#    join: true                       # only without automation: join a cluster instead of bootstrapping

# Stores each data group on only some nodes, so that more nodes add capacity. It cannot be turned off again.
replicas:
  # 3 or 5. With null, the chart changes nothing: at first, every node stores every group, or with
  # `recommended` three nodes do.
  count: null
  # `facility` or `place`. null keeps the cluster's choice, at first `facility`.
  failureDomain: null
  # How long a node may be down before its replicas are rebuilt. null keeps the cluster's choice, at first 900.
  replaceAfterSeconds: null

# The country, place or facility whose voters should lead, such as `de/fra`: usually where the chat platform runs. With
# "", the cluster chooses. null keeps what `eunoe cluster set-leader-site` has set.
leaderSite: null

# Ids, no longer in `nodes`, that will never run again. They are removed without their attestation.
lostNodes: []

# Ids that you removed with `eunoe cluster remove`. Needed only if the chart has no operator's certificate.
removedNodes: []

# Each entry gets a certificate and a context file in the Secret RELEASE-client-NAME. Its `tenant` is required:
# a name, or "*" for all tenants, which the role `operator` needs.
clients: []
#  - {name: shop, role: platform, tenant: acme, keyGeneration: 0}   # raise it to give the client a new key
#  - {name: crm, role: recipient, tenant: acme, recipient: crm}

# Further sources of credentials, each for some roles and tenants (docs/operations/sign-in.md). A change restarts the
# nodes, unless it is only of `jwks` or `ca`.
identity:
  # Each has a `name` and the keys of `[[identity.issuers]]`. `jwks` may hold the key set instead of `jwks_url`.
  issuers: []
  #  - {name: staff, issuer: "https://id.example.eu", audience: eunoe, jwks_url: "https://id.example.eu/keys",
  #     roles: [dpo], tenants: [acme]}
  clientAuthorities: []
  #  - {name: shop, ca: "-----BEGIN CERTIFICATE-----…", roles: [platform], tenants: [acme]}
  # The roles that the nodes' own authority may certify. null permits all.
  caRoles: null

certManager:
  # An issuer that replaces the built-in authority, such as {kind: Issuer, name: eunoe}.
  issuerRef: {}
  # Authorities in PEM that nodes and clients trust instead of their Secrets' ca.crt. A change restarts the nodes.
  trustBundle: ""

# The web console. Without `oidc`, it is reached only with `kubectl port-forward`.
console:
  enabled: false
  tenant: ""
  # With these three, users sign in, and the Service RELEASE-console is created for your ingress.
  publicUrl: ""
  oidc: {issuer: "", clientId: ""}
  # A Secret that is mounted at /etc/eunoe-console, for the files that `extraArgs` names.
  secret: ""
  extraArgs: []
  #  - --oidc-client-secret-file=/etc/eunoe-console/client-secret
  # Raise it to give the console's `dpo` certificate a new key.
  keyGeneration: 0
  # Defaults to a limit of 2 GiB, because exports are made in memory.
  resources: {}

# The jobs that issue certificates, change the membership and replace pods.
automation:
  # false leaves all of that to you, and needs your own certificates.
  enabled: true
  # The limit for each wait, such as for one restart or one promotion. Raise Helm's --timeout with it.
  stepTimeoutSeconds: 240
  # Allows a removal after which one failure stops the cluster.
  allowNoSpare: false
  # Helm prints the log of a job that fails. Set false for Flux, whose helm-controller can crash on that.
  printFailedJobLogs: true
  # When the built-in authority renews all certificates.
  renewalSchedule: "17 2 * * *"
  # With your own certificates: a Secret with an operator's ca.crt, tls.crt and tls.key.
  operatorSecret: ""
  # Raise it to give the Secret RELEASE-operator a new key.
  operatorKeyGeneration: 0

# `config` must have a `[backup]` table. The nodes then back up every minute, or as its `interval_s` says.
backup:
  # true runs the cluster without that table, and so without any backup.
  none: false
  # A cron schedule, such as "0 3 * * *", for a CronJob that also writes self-contained backups to that destination.
  schedule: ""
  # The number of those backups to keep.
  keep: 14
  # Verifies each of them before older ones are deleted. A node then needs twice its size in free space.
  drill: false

# `from` or `vaultCopies` restores a backup of the realm into `nodes`, which must have new ids. After the loss of the
# namespace, see docs/operations/kubernetes-recovery.md.
restore:
  # The entries of the old nodes whose vaults survive.
  from: []
  # Takes the shares from a backup with `vault_copies = true`, and deletes the old nodes' keys in the key server. Needs
  # `realm`, and the old ids in `lostNodes`.
  vaultCopies: false
  # For each old node whose keys the `[vault]` of `config` cannot reach: a file from `extraVolumes` with such a table.
  oldVaults: []
  #  - {id: 1, file: /etc/old-vaults/1.toml}
  # The names of the backup sets. They default to the newest.
  data: ""
  keys: ""
  # Instead of `data`: restores the data that was saved by this time, such as "2026-03-04T09:15:00Z".
  at: ""
  # Loads each data group only onto its replicas, for data that one node cannot hold. Needs `replicas.count`.
  spread: false
  # Instead of all the above: starts the old `nodes` on their retained volumes, with new keys. Needs `realm`.
  retainedVolumes: false

# Schedules each node only on machines in the country of its site.
residency:
  # false lets a pod run on any machine that `nodeSelector` and `affinity` allow, even outside the EU.
  enabled: true
  # The label that holds a machine's region.
  regionLabel: topology.kubernetes.io/region
  # Values of that label by country. They add to the regions in files/regions.json, or override them.
  extraRegions: {}
  #  de: [fra-dc1, muc-dc2]
  #  fr: [eu-west-2]                  # at Outscale; AWS uses this name for London
  #  "no": [norwayeast]               # quoted, because YAML reads no as false
  # A node refuses to start in a region of another country, and an install or upgrade is refused if no machine
  # fits. Helm then needs permission to get and list Node objects and to create a ClusterRole.
  checkMachines: true

# Number of Raft groups that store messages at the first start. It cannot change; with `replicas`, groups split.
# Defaults to 4.
dataGroups: null

# Hashes of keys that every node refuses (`tls.revoked`). A change needs no restart.
revokedKeys: []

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
  # An upgrade can raise it, if the storage class allows expansion.
  size: 100Gi
  # The chart refuses volumes that do not outlive their claims. false accepts that deleting the namespace can destroy
  # all data. true is your own answer, and counts only where the check finds none, as under Argo CD.
  retained: null
  # false if Helm may not get PersistentVolumes and StorageClasses, or let the jobs label the volumes. Then set
  # `retained`, and label the volumes for Velero yourself.
  checkRetention: true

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
  # The limit for the first job, each check and `helm test`, including scheduling and pulling the image.
  timeoutSeconds: 240
  # Applies to all jobs and init containers.
  resources:
    # No processor request, so that a check fits on a machine whose cores are all reserved.
    requests: {cpu: "0", memory: 64Mi}
    limits: {memory: 256Mi}

networkPolicy:
  # Nodes can always reach each other. `clients` may reach the client port, and `metrics` the admin port.
  # Both are lists of NetworkPolicyPeer. An empty list allows no traffic, except that of the chart's jobs.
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
