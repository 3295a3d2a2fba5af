# docs/deploy/operator.md describes the tasks that these values serve.

# Required.  Build the image with "make operator-image" and push it to your registry.
image:
  repository: ""
  tag: ""
  digest: ""                  # "sha256:...", instead of the tag or in addition to it
  pullPolicy: IfNotPresent
  pullSecrets: []             # names of Secrets

# The namespaces whose resources the operator manages.  The default is the release's own.
# No two operators may manage the same namespace.
namespaces: []
# Manage all namespaces instead.  The operator can then read every Secret in Kubernetes.
allNamespaces: false

# Let the standard roles "admin" and "edit" change resources, and "view" read them, with any password
# in a spec.  This needs the right to create ClusterRoles.  The default is the value of allNamespaces.
aggregateRoles: null

# What the author of a resource may give its pods.
allow:
  serviceAccounts: []         # for serviceAccountName
  volumeTypes: []             # such as persistentVolumeClaim or csi; hostPath gives away the node

# Helm needs about 100MB while it runs.
resources:
  requests: {cpu: 50m, memory: 32Mi}
  limits: {memory: 256Mi}

nodeSelector: {}
tolerations: []

# On OpenShift, set runAsUser and runAsGroup to null.
podSecurityContext:
  runAsNonRoot: true
  runAsUser: 999
  runAsGroup: 999
  seccompProfile: {type: RuntimeDefault}
