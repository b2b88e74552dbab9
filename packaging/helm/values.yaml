# docs/operations/helm.md explains these values, and values.schema.json checks them.

# The number of voting members, from 1 to 9. Change it with `helm upgrade`, which resizes the cluster first.
size: 3
# false omits the Job that resizes the cluster before each upgrade. You must then run `conclavectl cluster resize` yourself.
resizeJob: true

# Build the image from packaging/Containerfile, and push it to your registry.
image:
  repository: conclave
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
  # More names and addresses for the members' certificates, such as that of a load balancer.
  extraHosts: []

bootstrap:
  # Whether the first pod may create a cluster when all volumes are empty. Set this to false after the installation
  # if an outage is better than an empty store.
  allowed: true
  # Creates the cluster from this backup instead of empty: a URL, or a path below /backup with backup.existingClaim.
  from: ""
  # CLUSTER_ID:MEMBER_ID from the log of a survivor, after the permanent loss of a quorum. This can lose acknowledged writes.
  recover: ""

# More flags for members and read replicas, such as --auto-compaction-retention=1h.
extraArgs: []
extraEnv: []
extraVolumes: []
extraVolumeMounts: []

storage:
  size: 10Gi
  className: ""  # default: the cluster's default class

resources:
  requests: {cpu: 500m, memory: 2Gi}

service:
  type: ClusterIP
  annotations: {}

# preferred: members share a node only if there are too few nodes. required: they never do.
antiAffinity: preferred
nodeSelector: {}
tolerations: []
priorityClassName: ""
podAnnotations: {}
podLabels: {}

# These settings satisfy the restricted Pod Security Standard. On OpenShift, set the three IDs to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# Read replicas have a Service of their own, NAME-replica, and volumes like those of the members.
readReplicas:
  count: 0
  resources:
    requests: {cpu: 500m, memory: 2Gi}

backup:
  # s3://BUCKET/PREFIX, or a path below /backup with existingClaim. Empty: no backups.
  to: ""
  # A Secret whose keys become environment variables, such as AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY.
  credentialsSecret: ""
  # A PersistentVolumeClaim to mount at /backup.
  existingClaim: ""
  # More flags for `conclavectl backup run`, such as --keep=30d.
  extraArgs: []
  resources:
    requests: {cpu: 100m, memory: 256Mi}
