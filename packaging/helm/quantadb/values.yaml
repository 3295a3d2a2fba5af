# docs/deploy/kubernetes.md and kubernetes-applications.md describe the tasks that these values serve.
#
# A default "for a new cluster" applies if "helm install" of chart 0.4.0 or later has created the cluster.
# It does not apply to an older cluster, or if the chart is rendered without a connection, as by Argo CD.
# values.schema.json has the types, and the descriptions that "kubectl explain quantadb.spec" shows.

# Required.  Build the image with "make image" and push it to your registry.
image:
  repository: ""
  tag: ""
  digest: ""                  # "sha256:...", instead of the tag or in addition to it
  pullPolicy: IfNotPresent
  pullSecrets: []             # names of Secrets

# The name of the objects.  The default is the name of the release.  Do not change it later.
fullnameOverride: ""
# quantadb.cluster_name, which also names the backups.  The default is the name of the objects.
clusterName: ""
# The DNS domain of the Kubernetes cluster.
clusterDomain: cluster.local

# The first pods vote and can become the primary.  Their number must be odd, or even with a witness.
voters: 3
# The number of pods with data.  Those beyond the voters are read replicas, and 0 stops everything.
# The default is the number of voters.  If the chart is rendered without a connection, as by Argo CD,
# the default for one voter is 3, so that lowering "voters" from 3 leaves a majority.
replicas: null
# quantadb.found: auto, copy or never.  With "copy", volumes that were made from snapshots become a cluster.
found: copy
# Whether the installation has a Job that permits blank voters, once, to create an empty cluster.  The default is
# true if Helm finds no volumes.  With "helm template" or Argo CD, set it for the first time only.
createCluster: null

auth:
  # A Secret with the keys "password" and "cluster-secret".  Without it, the chart creates a Secret
  # from the next two values, and generates those that are empty.
  existingSecret: ""
  password: ""                # of the superuser
  # Whether a change of the password in the Secret changes it in the database.  Otherwise the password
  # is used only when the cluster is created.  The default is true for a new cluster.
  followSecret: null
  clusterSecret: ""           # lets pods join; at least 22 random characters
  username: postgres          # the superuser
  database: postgres          # created with the cluster

# A database for an application, and the role that owns it.  Both are created if they are missing, and
# never dropped.  The Secret NAME-app has the connection URI.  The role's password follows its Secret.
app:
  database: ""
  owner: ""                   # the default is the name of the database
  password: ""                # generated if it is empty
  existingSecret: ""          # a Secret with the key "password", instead

# More roles and databases.  They are created if they are missing, and never dropped.
#   roles:
#     - {name: billing, passwordSecret: billing-password}     # a Secret with the key "password"
#     - {name: reports, inRoles: [pg_read_all_data], connectionLimit: 5}
#   databases:
#     - {name: invoices, owner: billing}
# A role can also have login, createdb, createrole and replication.
roles: []
databases: []

# These are used once, when the cluster is created.
initdb:
  args: ""                    # POSTGRES_INITDB_ARGS
  scripts: {}                 # file name (*.sql or *.sh): contents
  existingConfigMap: ""       # more such files

# Lines of postgresql.conf, such as "work_mem: 16MB".  A change is reloaded, or restarts the pods one
# at a time if the parameter is listed in files/restart-parameters.txt.
parameters: {}
# The complete pg_hba.conf.  By default, connections from the network need a password.
pgHba: ""

tls:
  # Whether clients can use TLS.  The default is true for a new cluster, and with existingSecret.
  enabled: null
  # A Secret with "tls.crt" and "tls.key", which all pods present to clients.  Without it, the chart
  # generates a CA and a certificate, to which the next three values apply.
  existingSecret: ""
  extraNames: []              # DNS names and IP addresses, in addition to those of the Services
  days: 1825                  # any upgrade in the last third of this time renews the certificate
  serial: 0                   # change it to renew the certificate now

storage:
  size: 10Gi
  className: ""               # the default class

# A second volume for each pod with data.  "enabled" cannot be changed after the installation.
walStorage:
  enabled: false
  size: 8Gi                   # more than quantadb.wal_retention_limit and max_wal_size together
  className: ""

# Do not set a CPU limit: a throttled primary misses heartbeats and is replaced.
resources:
  requests: {cpu: 250m, memory: 512Mi}

service:
  type: ClusterIP
  port: 5432
  # With ClientIP, the clients of a pod on a dead node cannot connect until Kubernetes has noticed the
  # failure.  Only an image of 0.3.0 needs it, for cancel requests.
  sessionAffinity: None
  annotations: {}

# A voter without tables, for a cluster of two or four pods with data.
witness:
  enabled: false
  storage:
    size: 8Gi                 # more than quantadb.wal_retention_limit, which is 4GB by default
    className: ""
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector: {}
  tolerations: []
  nodeAffinity: {}

# Pods that only route.  If there are any, the Services lead to them, and sessions survive the
# restart of every pod with data.
router:
  replicas: 0
  image: ""                   # a full reference, to keep these pods running while "image" changes
  resources:
    requests: {cpu: 100m, memory: 128Mi}
  nodeSelector: {}
  tolerations: []
  nodeAffinity: {}

# Serverless mode: the router pod scales the pods with data to zero while no client needs them.
# It requires router.replicas=1, and no witness.  See docs/scale/serverless.md.
sleep:
  after: ""                   # the idle time, such as "10min"; "0s" keeps the router pod, but never sleeps
  storage:                    # of the router pod
    size: 1Gi
    className: ""

# WAL archiving and scheduled backups with pgBackRest.  If all volumes are empty and the repository
# has backups of this cluster name, the newest one is restored.
backup:
  enabled: false
  # pgBackRest's repo1-* options without that prefix, such as "type: s3" and "s3-bucket: backups".
  repository: {}
  # A Secret whose keys are environment variables, such as PGBACKREST_REPO1_S3_KEY.
  existingSecret: ""
  # A ConfigMap with the key "ca.crt", if a private CA signed the certificate of the store.
  caConfigMap: ""
  path: ""                    # the prefix in the bucket; the default is /NAMESPACE
  interval: 24h
  time: ""                    # when backups start, in UTC, such as "02:30"; the default is "interval" after the last
  # How often a standby restores the newest backup as a test, such as "7d".  It does so in /tmp, which
  # is on the node's disk.
  verifyInterval: ""
  # With "backup", a pod with an empty volume restores the newest backup instead of copying a member.
  seed: member

# Used while all volumes are empty, until the restored cluster has a backup of its own.  Without auth.followSecret,
# that cluster has the password of its backup, so set auth.existingSecret or auth.password to that one.
restore:
  from: ""                    # NAME or NAME/CLUSTER_ID of a cluster under backup.path
  time: ""                    # such as "2026-03-01 12:00:00+00"; the default is the end of the archive
  subscriptions: disable      # "keep" only if the original can no longer run

networkPolicy:
  enabled: false
  clients:                    # NetworkPolicy peers that may open sessions
    - podSelector: {}
  monitoring: []              # peers that may use the HTTP port

# Both need the Prometheus operator.
monitoring:
  podMonitor: false
  alerts: false               # the rules cover all clusters, so enable them in one release only
  interval: 15s
  # A Secret whose key "token" the PodMonitor sends.  It is needed only if the chart cannot read auth.existingSecret,
  # as with Argo CD.  Otherwise the chart puts the token into the Secret NAME-monitor-token.
  tokenSecret: ""
  labels: {}                  # by which your Prometheus selects these objects

# With "required", two voters never share a node, and a pod waits until a node is free.
podAntiAffinity: preferred
nodeSelector: {}
tolerations: []
nodeAffinity: {}
priorityClassName: ""
serviceAccountName: ""        # only needed for a cloud identity that grants access to the bucket
podLabels: {}
podAnnotations: {}
extraEnv: []

# Additions to the pods with data, in the format of a pod's specification.
extraVolumes: []
extraVolumeMounts: []         # of the container "postgres"
sidecars: []                  # a pod is ready only while its sidecars are
initContainers: []

# On OpenShift, set runAsUser, runAsGroup and fsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  fsGroup: 999
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}

# With OnDelete, a change restarts no pod with data, and you or an operator delete them one at a time.
updateStrategy: RollingUpdate
# How long a terminating pod keeps running, so that the Services stop sending it new connections.
stopDelaySeconds: 3
terminationGracePeriodSeconds: 60
