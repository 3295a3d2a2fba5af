{{- /*
The router of a cluster that sleeps.  It has a volume, because it could not join a cluster that is stopped,
and must remember that it has stopped it.  It may change the number of pods with data, and nothing else.
*/}}
{{- if include "quantadb.sleeps" . }}
{{- $name := include "quantadb.name" . }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "quantadb.metadata" (list . "-router") | nindent 2 }}
spec:
  serviceName: {{ print $name "-pods" | quote }}
  podManagementPolicy: Parallel
  replicas: {{ include "quantadb.running" . | empty | ternary 0 1 }}
  selector:
    matchLabels:
      {{- include "quantadb.selector" . | nindent 6 }}
      app.kubernetes.io/component: router
  template:
    {{- include "quantadb.pod" (list . "router") | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.sleep.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote .Values.sleep.storage.size }}}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "quantadb.metadata" (list . "-router") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "quantadb.metadata" (list . "-router") | nindent 2 }}
{{- if include "quantadb.running" . }}
rules:
  - apiGroups: [apps]
    resources: [statefulsets/scale]
    resourceNames: [{{ quote $name }}]
    verbs: [patch]
{{- else }}
{{- /* The old router pod must not wake a cluster that is being stopped. */}}
rules: []
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "quantadb.metadata" (list . "-router") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ print $name "-router" | quote }}}
subjects:
  - {kind: ServiceAccount, name: {{ print $name "-router" | quote }}, namespace: {{ quote .Release.Namespace }}}
{{- end }}
