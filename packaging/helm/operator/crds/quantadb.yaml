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
              description: >-
                The values of the Helm chart "quantadb", and the fields stopped and upgradeImage.  The operator
                reports an error in a field that is not listed here in the conditions.
              type: object
              required: [image]
              x-kubernetes-preserve-unknown-fields: true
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
                    repository: {type: string, pattern: '^[^\s@]+$', maxLength: 255}
                    tag: {type: string, pattern: '^[\w.-]*$', maxLength: 128}
                    digest: {type: string, pattern: '^(sha256:[0-9a-f]{64})?$', maxLength: 71}
                    pullPolicy: {type: string, enum: [Always, IfNotPresent, Never]}
                    pullSecrets: {type: array, items: {type: string}}
                upgradeImage:
                  description: >-
                    An image with the major versions of the data and of "image", which allows the upgrade between them.
                    The repository defaults to that of "image".  While this is set, router pods keep their image.
                  type: object
                  x-kubernetes-validations:
                    - rule: (has(self.tag) && self.tag != '') || (has(self.digest) && self.digest != '')
                      message: an image needs a tag or a digest
                  properties:
                    repository: {type: string, pattern: '^[^\s@]+$', maxLength: 255}
                    tag: {type: string, pattern: '^[\w.-]*$', maxLength: 128}
                    digest: {type: string, pattern: '^(sha256:[0-9a-f]{64})?$', maxLength: 71}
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
                witness:
                  description: A voter without tables.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                  properties:
                    enabled: {type: boolean}
                storage:
                  description: The volume of each pod with data.
                  type: object
                  properties:
                    size:
                      description: Can grow if the storage class allows expansion.
                      type: string
                      pattern: '^[0-9]+([.][0-9]+)?[MGTP]i?$'
                    className: {type: string}
                parameters:
                  description: Parameters of PostgreSQL.  They are tried before they are applied.
                  type: object
                  x-kubernetes-preserve-unknown-fields: true
                fullnameOverride:
                  description: The name of the objects.  The default is the name of the resource.
                  type: string
                  maxLength: 253
                updateStrategy:
                  description: A value of the chart that cannot be set here.
                  type: string
            status:
              type: object
              properties:
                observedGeneration: {type: integer}
                clusterId: {type: string, description: The ID of the cluster that last had a primary.}
                primary: {type: string, description: The pod that accepts writes.}
                canLose: {type: integer, description: How many more voters can fail before writes stop.}
                postgresVersion: {type: integer, description: The major version that the cluster last ran.}
                replicas: {type: integer, description: The number of pods with data.}
                selector: {type: string, description: Selects the pods with data.}
                lastBackup: {type: string, format: date-time, description: When the last successful backup ended.}
                lastVerifiedBackup: {type: string, format: date-time, description: When a backup was last restored as a test.}
                completedRevision: {type: integer, description: The revision of the Helm release that is fully in effect.}
                problems:
                  description: The critical problems and warnings that the members report.
                  type: array
                  items:
                    type: object
                    properties:
                      node: {type: string}
                      name: {type: string}
                      severity: {type: string}
                      cause: {type: string}
                      runbook: {type: string}
                conditions:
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
