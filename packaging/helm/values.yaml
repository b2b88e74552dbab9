# docs/reference/kubernetes.md explains these values, and values.schema.json checks them.

# The number of voting members, from 1 to 9. Change it with `helm upgrade`, which resizes the cluster first.
size: 3
# false omits the Job that checks and resizes the cluster before each upgrade. You must then run `conclavectl cluster resize` yourself.
resizeJob: true
# true adapts that Job to `helm template`, as Argo CD uses it: it gets a new name each time, and passes before the first installation.
gitOps: false
# Overrides podAnnotations and podLabels for that Job. Disable a service mesh's sidecar here if it keeps the Job from completing.
resizePod:
  annotations: {}
  labels: {}

# Build the image from packaging/Containerfile, and push it to your registry.
image:
  repository: conclave  # or NAME@sha256:DIGEST, without a tag
  tag: ""  # default: the chart's appVersion
  pullPolicy: IfNotPresent
  pullSecrets: []  # names of Secrets

# Replaces the prefix of all names, which is the release's name if that contains "conclave", and RELEASE-conclave otherwise.
fullnameOverride: ""
clusterDomain: cluster.local

tls:
  # false: no encryption and no authentication. Every pod that can connect has full access and can join the cluster.
  enabled: true
  # Secrets with the folders certs/member and certs/clients/root of `conclavectl cert init`. Default: NAME-member and NAME-root.
  memberSecret: ""
  rootSecret: ""
  # Set this to false if the Secrets are created after the release, for example by a controller.
  checkSecrets: true
  # More host names and IPv4 addresses for the members' certificates, such as that of a load balancer. No ports or wildcards.
  extraHosts: []
  certManager:
    # Both Secrets have cert-manager's keys instead: tls.crt, tls.key and ca.crt. The common names are NAME-member and root.
    enabled: false
    # Creates the two Certificates with this issuer, such as {name: conclave-ca}. Anyone who can use it can become root.
    issuerRef: {}

bootstrap:
  # Whether a pod may create a cluster when all volumes are empty. Set this to false after the installation
  # if an outage is better than an empty store.
  allowed: true
  # Creates the cluster from this backup instead of empty: s3://BUCKET/PREFIX, a path below /backup with backup.existingClaim,
  # or a path in extraVolumeMounts. Append the timeline if the archive has several. Clear this value after the restore.
  # After the loss of a quorum, name a survivor's /var/lib/conclave/DIRECTORY, and change storage.directory.
  from: ""
  # The number of the pod that creates the cluster, and reads bootstrap.from.
  member: 0
  # Restores an archive to this time, such as 2026-12-24T17:00:00Z, or to this revision instead of its newest state.
  time: ""
  revision: 0
  # CLUSTER_ID:MEMBER_ID from the log of a survivor, after the permanent loss of a quorum. This can lose acknowledged writes.
  recover: ""

zookeeper:
  # Serves ZooKeeper's clients on port 2181 of the Services, with TLS if tls.enabled is true. This changes the data format permanently.
  enabled: false

# More flags for members and read replicas, such as --auto-compaction-retention=1h. Without that flag, the oldest history is compacted
# when the store is nearly full.
extraArgs: []
# More variables and volumes for members, read replicas and the backup agent, such as the CA of an S3 server.
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

storage:
  size: 10Gi
  className: ""  # default: the cluster's default class
  # The data directory on each volume. Change it only for a restore: the pods then start empty, and the old data stays.
  directory: data

resources:
  requests: {cpu: 500m, memory: 2Gi}

# The members' Service.
service:
  type: ClusterIP
  annotations: {}

# preferred: members share a node only if there are too few nodes. required: they never do.
antiAffinity: preferred
# preferred or required: spreads the members evenly over zones, and likewise the read replicas.
zoneSpread: ""
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# These objects need the Prometheus Operator.
monitoring:
  podMonitor: false
  # A PrometheusRule. It covers all clusters that a Prometheus scrapes, so enable it in one release.
  alerts: false
  labels: {}  # by which your Prometheus selects both objects

# Admits only this release's servers to the peer port. The lists have the form of `from` in a NetworkPolicy.
networkPolicy:
  enabled: false
  clients: []  # default: the pods of this namespace
  scrapers: []  # default: the pods of all namespaces

# true omits the three IDs below, because OpenShift assigns its own.
openshift: false
# These settings satisfy the restricted Pod Security Standard.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Read replicas have a Service of their own, NAME-replica, and volumes like those of the members.
readReplicas:
  count: 0  # at most 32. Going above 8 or back restarts the members, one at a time
  service:
    type: ClusterIP
    annotations: {}
  resources:
    requests: {cpu: 500m, memory: 2Gi}

backup:
  # s3://BUCKET/PREFIX, or a path below /backup with existingClaim. Empty: no backups.
  to: ""
  # A Secret whose keys become environment variables, for the agent and for a restore: AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY,
  # AWS_REGION, and AWS_ENDPOINT_URL unless the server is Amazon S3.
  credentialsSecret: ""
  # The service account of the agent, and of the members while bootstrap.from is set. With a web identity, S3 needs no permanent keys.
  serviceAccount:
    create: false
    name: ""  # default: NAME-backup if create is true, and otherwise the namespace's default account
    annotations: {}  # such as eks.amazonaws.com/role-arn
  # A PersistentVolumeClaim to mount at /backup.
  existingClaim: ""
  # More flags for `conclavectl backup run`, such as --keep=30d. The --s3-* flags are rejected, because a restore would not use them.
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 256Mi}
