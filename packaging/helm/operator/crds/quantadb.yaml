# Helm creates this definition, but neither updates nor deletes it.  Deleting it deletes every cluster,
# apart from its volumes and Secrets.  docs/reference/resource.md describes the fields.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: quantadbs.operator.quantadb
spec:
  group: operator.quantadb
  scope: Namespaced
  names: {kind: QuantaDB, listKind: QuantaDBList, plural: quantadbs, singular: quantadb, shortNames: [qdb]}
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources:
        status: {}
        scale: {specReplicasPath: .spec.replicas, statusReplicasPath: .status.replicas, labelSelectorPath: .status.selector}
      additionalPrinterColumns:
        - {name: Ready, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].status'}
        - {name: Status, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].reason'}
        - {name: Primary, type: string, jsonPath: .status.primary}
        - {name: Can-Lose, type: integer, jsonPath: .status.canLose}
        - {name: Verified-Backup, type: date, jsonPath: .status.lastVerifiedBackup}
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Postgres, type: integer, jsonPath: .status.postgresVersion, priority: 1}
        - {name: Message, type: string, jsonPath: '.status.conditions[?(@.type=="Ready")].message', priority: 1}
      schema:
        openAPIV3Schema:
          description: A highly available PostgreSQL cluster.
          type: object
          required: [spec]
          x-kubernetes-validations:
            - rule: self.metadata.name.matches('^[a-z][-a-z0-9]*$') && size(self.metadata.name) <= 53
              message: the name must begin with a letter, and have no dots and at most 53 characters
          properties:
            apiVersion: {type: string}
            kind: {type: string}
            metadata: {type: object}
            spec:
              description: The values of the Helm chart "quantadb", and a few fields that only the operator has.
              type: object
              required: [image]
              x-kubernetes-validations:
                - rule: (self.voters % 2 == 0) == (has(self.witness) && has(self.witness.enabled) && self.witness.enabled)
                  message: voters must be odd without a witness and even with one
                - rule: "!has(self.replicas) || self.replicas >= self.voters"
                  message: replicas must be at least voters; to stop the cluster, set stopped
                - rule: >-
                    (has(self.fullnameOverride) ? self.fullnameOverride : '') ==
                    (has(oldSelf.fullnameOverride) ? oldSelf.fullnameOverride : '')
                  message: fullnameOverride cannot be changed
                - rule: "!has(self.updateStrategy)"
                  message: updateStrategy cannot be set, because the operator replaces the pods
              properties:
                image:
                  description: The image of the pods.  Its major version of PostgreSQL is the one that the cluster is to run.
                  type: object
                  required: [repository]
                  x-kubernetes-validations:
                    - rule: (has(self.tag) && self.tag != '') || (has(self.digest) && self.digest != '')
                      message: an image needs a tag or a digest
                  properties:
                    repository: {type: string, pattern: '^[^\s@]+$', maxLength: 255, description: "The image's name without a tag."}
                    tag: {type: string, pattern: '^[\w.-]*$', maxLength: 128, description: "The image's tag."}
                    digest: {type: string, pattern: '^(sha256:[0-9a-f]{64})?$', maxLength: 71, description: "A digest, instead of the tag or in addition to it."}
                    pullPolicy: {type: string, enum: [Always, IfNotPresent, Never], description: "When a node pulls the image."}
                    pullSecrets: {type: array, items: {type: string}, description: "The names of Secrets with credentials for the registry."}
                upgradeImage:
                  description: >-
                    An image with the major versions of the data and of "image", which allows the upgrade between them.
                    The repository defaults to that of "image".  While this is set, router pods keep their image.
                  type: object
                  x-kubernetes-validations:
                    - rule: (has(self.tag) && self.tag != '') || (has(self.digest) && self.digest != '')
                      message: an image needs a tag or a digest
                  properties:
                    repository: {type: string, pattern: '^[^\s@]+$', maxLength: 255, description: "The image's name without a tag."}
                    tag: {type: string, pattern: '^[\w.-]*$', maxLength: 128, description: "The image's tag."}
                    digest: {type: string, pattern: '^(sha256:[0-9a-f]{64})?$', maxLength: 71, description: "A digest, instead of the tag or in addition to it."}
                voters:
                  description: How many of the pods with data vote and can become the primary.
                  type: integer
                  minimum: 1
                  maximum: 9
                  default: 3
                replicas:
                  description: The number of pods with data, including the voters.  The default is the number of voters.
                  type: integer
                  maximum: 32
                stopped:
                  description: Stops all pods and keeps the volumes.
                  type: boolean
                replaceLostCluster:
                  description: >-
                    While this equals status.clusterId, pods that find neither data nor a backup create an empty cluster.
                  type: string
                  maxLength: 36
                requests:
                  description: Each of these is carried out once, and again when its id changes.
                  type: object
                  properties:
                    backup:
                      description: Takes a backup.  The outcome is in status.backupRequest.
                      type: object
                      required: [id]
                      properties:
                        id: {type: string, minLength: 1, maxLength: 63, description: "Any text, such as a date."}
                    switchover:
                      description: Makes another pod the primary.  The outcome is in status.switchoverRequest.
                      type: object
                      required: [id, to]
                      properties:
                        id: {type: string, minLength: 1, maxLength: 63, description: "Any text, such as a date."}
                        to: {type: string, pattern: '^[a-z][-a-z0-9]*$', maxLength: 63, description: "The name of a voter's pod."}
                fullnameOverride:
                  description: The name of the objects.  The default is the name of the resource.
                  type: string
                  maxLength: 253
                updateStrategy:
                  description: A value of the chart that cannot be set here.
                  type: string
                # scripts/resource_schema.pl derives the other fields from the chart's values.schema.json.
                app:
                  description: "A database for an application, and its owner. The Secret NAME-app has the connection URI."
                  properties:
                    database:
                      description: "The database. It is created if it is missing, and never dropped."
                      maxLength: 63
                      pattern: "^([A-Za-z_][\\w-]*)?$"
                      type: "string"
                    existingSecret:
                      description: "A Secret with the key password, instead of app.password."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    owner:
                      description: "The role that owns the database. The default is the name of the database."
                      maxLength: 63
                      pattern: "^([A-Za-z_][\\w-]*)?$"
                      type: "string"
                    password:
                      description: "The owner's password. It is generated if it is empty."
                      pattern: "^[^\\x00\\r\\n]*$"
                      type: "string"
                  type: "object"
                auth:
                  description: "The superuser, and the secret with which pods join."
                  properties:
                    clusterSecret:
                      description: "At least 22 random characters that let pods join. They are generated if this is empty."
                      pattern: "^(\\S{22,}(\\n\\S{22,})?\\n?)?$"
                      type: "string"
                    database:
                      description: "A database that is created with the cluster."
                      maxLength: 63
                      pattern: "^[A-Za-z_][\\w-]*$"
                      type: "string"
                    existingSecret:
                      description: "A Secret with the keys password and cluster-secret. Without it, the chart creates one."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    followSecret:
                      description: "Whether a change of the password in the Secret changes it in the database. The default is true for a new cluster."
                      type: "boolean"
                    password:
                      description: "The superuser's password. It is generated if it is empty."
                      pattern: "^[^\\r\\n]*$"
                      type: "string"
                    username:
                      description: "The name of the superuser."
                      maxLength: 63
                      pattern: "^[A-Za-z_][\\w-]*$"
                      type: "string"
                  type: "object"
                backup:
                  description: "WAL archiving and scheduled backups with pgBackRest."
                  properties:
                    caConfigMap:
                      description: "A ConfigMap with the key ca.crt, if a private CA signed the certificate of the store."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    enabled:
                      description: "Whether the cluster archives its WAL and takes backups."
                      type: "boolean"
                    existingSecret:
                      description: "A Secret whose keys are environment variables, such as PGBACKREST_REPO1_S3_KEY."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    interval:
                      description: "The time between backups."
                      pattern: "^[0-9]+(s|min|h|d)$"
                      type: "string"
                    path:
                      description: "The prefix in the bucket. The default is /NAMESPACE."
                      pattern: "^(/[\\w.-]+)*$"
                      type: "string"
                    repository:
                      description: "pgBackRest's repo1-* options without that prefix, such as s3-bucket. Keys belong in existingSecret."
                      properties:
                        type:
                          description: "The kind of object store."
                          enum: ["s3","gcs","azure"]
                          type: "string"
                      type: "object"
                      x-kubernetes-preserve-unknown-fields: true
                    seed:
                      description: "Whether a pod with an empty volume copies a member or restores the newest backup."
                      enum: ["member","backup"]
                      type: "string"
                    time:
                      description: "When backups start, in UTC, such as 02:30."
                      pattern: "^(([01][0-9]|2[0-3]):[0-5][0-9])?$"
                      type: "string"
                    verifyInterval:
                      description: "How often the newest backup is restored as a test, such as 7d."
                      pattern: "^([0-9]+(s|min|h|d))?$"
                      type: "string"
                  type: "object"
                clusterDomain:
                  description: "The DNS domain of the Kubernetes cluster."
                  pattern: "^[a-z0-9]([-.a-z0-9]*[a-z0-9])?$"
                  type: "string"
                clusterName:
                  description: "quantadb.cluster_name, which also names the backups. The default is the name of the objects."
                  maxLength: 63
                  pattern: "^([A-Za-z0-9][\\w.-]*)?$"
                  type: "string"
                createCluster:
                  description: "Whether an installation permits the voters, once, to create an empty cluster. The default is true if Helm finds no volumes. The operator ignores it."
                  type: "boolean"
                databases:
                  description: "Databases that are created if they are missing, and never dropped."
                  items:
                    properties:
                      name:
                        description: "The name of the database."
                        maxLength: 63
                        pattern: "^[A-Za-z_][\\w-]*$"
                        type: "string"
                      owner:
                        description: "Its owner: one of roles, the owner in app, or the superuser."
                        maxLength: 63
                        pattern: "^[A-Za-z_][\\w-]*$"
                        type: "string"
                    required: ["name","owner"]
                    type: "object"
                  type: "array"
                enabled:
                  description: "Ignored. A parent chart can use it as a condition."
                  type: "boolean"
                extraEnv:
                  description: "More environment variables for all pods, in the format of a pod's specification."
                  items:
                    type: "object"
                    x-kubernetes-preserve-unknown-fields: true
                  type: "array"
                extraVolumeMounts:
                  description: "More mounts for the container postgres of the pods with data."
                  items:
                    required: ["name","mountPath"]
                    type: "object"
                    x-kubernetes-preserve-unknown-fields: true
                  type: "array"
                extraVolumes:
                  description: "More volumes for the pods with data, in the format of a pod's specification."
                  items:
                    required: ["name"]
                    type: "object"
                    x-kubernetes-preserve-unknown-fields: true
                  type: "array"
                found:
                  description: "quantadb.found, which says when the voters may create a cluster."
                  enum: ["auto","copy","never"]
                  type: "string"
                global:
                  description: "Ignored. Helm passes it to a subchart."
                  type: "object"
                  x-kubernetes-preserve-unknown-fields: true
                initContainers:
                  description: "Init containers for the pods with data."
                  items:
                    properties:
                      name:
                        description: "The name of the container."
                        not:
                          enum: ["postgres"]
                        type: "string"
                    required: ["name","image"]
                    type: "object"
                    x-kubernetes-preserve-unknown-fields: true
                  type: "array"
                initdb:
                  description: "Used once, when the cluster is created."
                  properties:
                    args:
                      description: "Options of initdb."
                      type: "string"
                    existingConfigMap:
                      description: "A ConfigMap with more scripts."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    scripts:
                      additionalProperties:
                        type: "string"
                      description: "The contents of scripts, by file name (*.sql or *.sh)."
                      type: "object"
                  type: "object"
                monitoring:
                  description: "Objects for the Prometheus operator."
                  properties:
                    alerts:
                      description: "Whether the chart creates the alert rules. They cover all clusters, so enable them only once."
                      type: "boolean"
                    interval:
                      description: "How often the pods are scraped."
                      pattern: "^[0-9]+[sm]$"
                      type: "string"
                    labels:
                      additionalProperties:
                        type: "string"
                      description: "The labels by which your Prometheus selects these objects."
                      type: "object"
                    podMonitor:
                      description: "Whether the chart creates a PodMonitor."
                      type: "boolean"
                    tokenSecret:
                      description: "A Secret whose key token the PodMonitor sends. Without it, the chart creates one."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                  type: "object"
                networkPolicy:
                  description: "Limits who can reach the pods."
                  properties:
                    clients:
                      description: "The NetworkPolicy peers that may open sessions. The default is every pod in the namespace."
                      items:
                        type: "object"
                        x-kubernetes-preserve-unknown-fields: true
                      type: "array"
                    enabled:
                      description: "Whether the chart creates a NetworkPolicy."
                      type: "boolean"
                    monitoring:
                      description: "The NetworkPolicy peers that may use the HTTP port."
                      items:
                        type: "object"
                        x-kubernetes-preserve-unknown-fields: true
                      type: "array"
                  type: "object"
                nodeAffinity:
                  description: "The node affinity of the pods with data."
                  type: "object"
                  x-kubernetes-preserve-unknown-fields: true
                nodeSelector:
                  additionalProperties:
                    type: "string"
                  description: "The labels that the node of a pod with data must have."
                  type: "object"
                parameters:
                  description: "Parameters of PostgreSQL and QuantaDB. A change is reloaded, or restarts the pods one at a time."
                  type: "object"
                  x-kubernetes-preserve-unknown-fields: true
                pgHba:
                  description: "The complete pg_hba.conf. By default, connections from the network need a password."
                  type: "string"
                podAnnotations:
                  additionalProperties:
                    type: "string"
                  description: "More annotations for all pods."
                  type: "object"
                podAntiAffinity:
                  description: "With required, two voters never share a node."
                  enum: ["preferred","required"]
                  type: "string"
                podLabels:
                  additionalProperties:
                    type: "string"
                  description: "More labels for all pods."
                  type: "object"
                podSecurityContext:
                  description: "The security context of all pods. On OpenShift, set runAsUser, runAsGroup and fsGroup to null."
                  type: "object"
                  x-kubernetes-preserve-unknown-fields: true
                priorityClassName:
                  description: "The priority class of all pods."
                  maxLength: 253
                  pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                  type: "string"
                resources:
                  description: "The requests and limits of a server's container. A CPU limit can cause needless failovers."
                  type: "object"
                  x-kubernetes-preserve-unknown-fields: true
                restore:
                  description: "What to restore while all volumes are empty, until the restored cluster has a backup of its own."
                  properties:
                    from:
                      description: "NAME or NAME/CLUSTER_ID of a cluster under backup.path."
                      pattern: "^(\\w[\\w.-]*(/[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12})?)?$"
                      type: "string"
                    subscriptions:
                      description: "What happens to logical subscriptions. Use keep only if the original can no longer run."
                      enum: ["disable","keep"]
                      type: "string"
                    time:
                      description: "A time such as 2026-03-01 12:00:00+00. The default is the end of the archive."
                      pattern: "^([0-9]{4}-[0-9]{2}-[0-9]{2}[T ][0-9]{2}:[0-9]{2}(:[0-9]{2}([.][0-9]+)?)? ?(Z|UTC|[-+][0-9]{2}(:?[0-9]{2})?))?$"
                      type: "string"
                  type: "object"
                roles:
                  description: "Roles that are created if they are missing, and never dropped. An attribute that is not given is left alone."
                  items:
                    properties:
                      connectionLimit:
                        description: "The role's CONNECTION LIMIT, or -1 for none."
                        maximum: 262143
                        minimum: -1
                        type: "integer"
                      createdb:
                        description: "Whether the role can create databases."
                        type: "boolean"
                      createrole:
                        description: "Whether the role can create roles."
                        type: "boolean"
                      inRoles:
                        description: "Roles that are granted to this one. None is ever revoked."
                        items:
                          maxLength: 63
                          pattern: "^[A-Za-z_][\\w-]*$"
                          type: "string"
                        type: "array"
                      login:
                        description: "Whether the role can log in. A new role can by default."
                        type: "boolean"
                      name:
                        description: "The name of the role."
                        maxLength: 63
                        pattern: "^[A-Za-z_][\\w-]*$"
                        type: "string"
                      passwordSecret:
                        description: "A Secret with the key password, which the role's password follows."
                        maxLength: 253
                        pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                        type: "string"
                      replication:
                        description: "Whether the role can open replication connections."
                        type: "boolean"
                    required: ["name"]
                    type: "object"
                  type: "array"
                router:
                  description: "Pods that only route. With them, sessions survive the restart of every pod with data."
                  properties:
                    image:
                      description: "A full image reference, to keep these pods running while image changes."
                      pattern: "^\\S*$"
                      type: "string"
                    nodeAffinity:
                      description: "The node affinity of the router pods."
                      type: "object"
                      x-kubernetes-preserve-unknown-fields: true
                    nodeSelector:
                      additionalProperties:
                        type: "string"
                      description: "The labels that a router's node must have."
                      type: "object"
                    replicas:
                      description: "The number of router pods. If there are any, the Services lead to them."
                      maximum: 16
                      minimum: 0
                      type: "integer"
                    resources:
                      description: "The requests and limits of a router's container."
                      type: "object"
                      x-kubernetes-preserve-unknown-fields: true
                    tolerations:
                      description: "The tolerations of the router pods."
                      items:
                        type: "object"
                        x-kubernetes-preserve-unknown-fields: true
                      type: "array"
                  type: "object"
                service:
                  description: "The Services NAME and NAME-ro."
                  properties:
                    annotations:
                      additionalProperties:
                        type: "string"
                      description: "Annotations of both Services."
                      type: "object"
                    port:
                      description: "The port of both Services."
                      maximum: 65535
                      minimum: 1
                      type: "integer"
                    sessionAffinity:
                      description: "Only an image of 0.3.0 needs ClientIP, for cancel requests."
                      enum: ["None","ClientIP"]
                      type: "string"
                    type:
                      description: "The type of both Services."
                      enum: ["ClusterIP","NodePort","LoadBalancer"]
                      type: "string"
                  type: "object"
                serviceAccountName:
                  description: "Only needed for a cloud identity that grants access to the bucket."
                  maxLength: 253
                  pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                  type: "string"
                sidecars:
                  description: "More containers for the pods with data. A pod is ready only while its sidecars are."
                  items:
                    properties:
                      name:
                        description: "The name of the container."
                        not:
                          enum: ["postgres"]
                        type: "string"
                    required: ["name","image"]
                    type: "object"
                    x-kubernetes-preserve-unknown-fields: true
                  type: "array"
                sleep:
                  description: "Serverless mode, which stops the pods with data while they are idle. It needs one router pod, and no witness."
                  properties:
                    after:
                      description: "The idle time, such as 10min. Empty turns serverless mode off."
                      pattern: "^([0-9]+(ms|s|min|h|d))?$"
                      type: "string"
                    storage:
                      description: "The volume of the router pod."
                      properties:
                        className:
                          description: "The storage class. Empty means the default class."
                          maxLength: 253
                          pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                          type: "string"
                        size:
                          description: "The size, such as 10Gi. It can grow if the storage class allows expansion."
                          pattern: "^[0-9]+([.][0-9]+)?[MGTP]i?$"
                          type: "string"
                      type: "object"
                  type: "object"
                stopDelaySeconds:
                  description: "How long a terminating pod keeps running, so that the Services stop sending it new connections."
                  maximum: 300
                  minimum: 0
                  type: "integer"
                storage:
                  description: "The volume of each pod with data."
                  properties:
                    className:
                      description: "The storage class. Empty means the default class."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    size:
                      description: "The size, such as 10Gi. It can grow if the storage class allows expansion."
                      pattern: "^[0-9]+([.][0-9]+)?[MGTP]i?$"
                      type: "string"
                  type: "object"
                terminationGracePeriodSeconds:
                  description: "How long a pod may take to stop. It must exceed stopDelaySeconds by at least 10."
                  maximum: 86400
                  minimum: 10
                  type: "integer"
                tls:
                  description: "TLS for clients."
                  properties:
                    days:
                      description: "The lifetime of the generated certificate."
                      maximum: 3650
                      minimum: 1
                      type: "integer"
                    enabled:
                      description: "Whether clients can use TLS. The default is true for a new cluster, and with existingSecret."
                      type: "boolean"
                    existingSecret:
                      description: "A Secret with tls.crt and tls.key. Without it, the chart generates a CA and a certificate."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    extraNames:
                      description: "DNS names and IP addresses for the generated certificate, in addition to those of the Services."
                      items:
                        pattern: "^(([*][.])?[A-Za-z0-9][-.A-Za-z0-9]*|[0-9a-fA-F:.]+)$"
                        type: "string"
                      type: "array"
                    serial:
                      description: "Change it to renew the generated certificate now."
                      minimum: 0
                      type: "integer"
                  type: "object"
                tolerations:
                  description: "The tolerations of the pods with data."
                  items:
                    type: "object"
                    x-kubernetes-preserve-unknown-fields: true
                  type: "array"
                walStorage:
                  description: "A second volume for the WAL of each pod with data."
                  properties:
                    className:
                      description: "The storage class. Empty means the default class."
                      maxLength: 253
                      pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                      type: "string"
                    enabled:
                      description: "Whether the WAL has its own volume. It cannot be changed."
                      type: "boolean"
                    size:
                      description: "More than quantadb.wal_retention_limit and max_wal_size together."
                      pattern: "^[0-9]+([.][0-9]+)?[MGTP]i?$"
                      type: "string"
                  type: "object"
                witness:
                  description: "A voter without tables, for a cluster of two or four pods with data."
                  properties:
                    enabled:
                      description: "Whether the cluster has a witness."
                      type: "boolean"
                    nodeAffinity:
                      description: "The node affinity of the witness's pod."
                      type: "object"
                      x-kubernetes-preserve-unknown-fields: true
                    nodeSelector:
                      additionalProperties:
                        type: "string"
                      description: "The labels that the witness's node must have."
                      type: "object"
                    resources:
                      description: "The requests and limits of the witness's container."
                      type: "object"
                      x-kubernetes-preserve-unknown-fields: true
                    storage:
                      description: "The witness's volume, which must be larger than quantadb.wal_retention_limit."
                      properties:
                        className:
                          description: "The storage class. Empty means the default class."
                          maxLength: 253
                          pattern: "^([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?$"
                          type: "string"
                        size:
                          description: "The size, such as 10Gi. It can grow if the storage class allows expansion."
                          pattern: "^[0-9]+([.][0-9]+)?[MGTP]i?$"
                          type: "string"
                      type: "object"
                    tolerations:
                      description: "The tolerations of the witness's pod."
                      items:
                        type: "object"
                        x-kubernetes-preserve-unknown-fields: true
                      type: "array"
                  type: "object"
            status:
              description: What the operator has last seen.
              type: object
              properties:
                observedGeneration: {type: integer, description: The generation of the spec that the conditions describe.}
                clusterId: {type: string, description: The ID of the cluster that last had a primary.}
                primary: {type: string, description: The pod that accepts writes.}
                canLose: {type: integer, description: How many more voters can fail before writes stop.}
                postgresVersion: {type: integer, description: The major version that the cluster last ran.}
                replicas: {type: integer, description: The number of pods with data.}
                selector: {type: string, description: Selects the pods with data.}
                lastBackup: {type: string, format: date-time, description: When the last successful backup ended.}
                lastVerifiedBackup: {type: string, format: date-time, description: When a backup was last restored as a test.}
                completedRevision: {type: integer, description: The revision of the Helm release that is fully in effect.}
                drainedPod: {type: string, description: The pod that the operator is draining in order to replace it.}
                backupRequest:
                  description: The outcome of spec.requests.backup.
                  type: object
                  properties:
                    id: {type: string, description: "The ID of the request."}
                    state: {type: string, description: "Running, Completed or Failed."}
                    message: {type: string, description: "Why it has failed."}
                    after: {type: string, description: "While it runs, the Unix time at which the backup before it ended."}
                switchoverRequest:
                  description: The outcome of spec.requests.switchover.
                  type: object
                  properties:
                    id: {type: string, description: "The ID of the request."}
                    state: {type: string, description: "Running, Completed or Failed."}
                    message: {type: string, description: "Why it has failed."}
                problems:
                  description: The critical problems and warnings that the members report.
                  type: array
                  items:
                    type: object
                    properties:
                      node: {type: string, description: "The member that has the problem."}
                      name: {type: string, description: "The kind of problem."}
                      severity: {type: string, description: "Either critical or warning."}
                      cause: {type: string, description: "What is wrong."}
                      runbook: {type: string, description: "Where the manual says what to do."}
                conditions:
                  description: The state of the cluster and of the last change, in the usual format of Kubernetes.
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      lastTransitionTime: {type: string, format: date-time}
                      observedGeneration: {type: integer}
