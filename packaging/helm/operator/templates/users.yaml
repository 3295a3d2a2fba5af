{{- /* Kubernetes adds these rules to its standard roles.  By default, they need no further right to install. */}}
{{- if kindIs "bool" .Values.aggregateRoles | ternary .Values.aggregateRoles .Values.allNamespaces }}
{{- range $role, $targets := dict "view" (list "view" "edit" "admin") "edit" (list "edit" "admin") }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ printf "%s:%s:%s" $.Release.Namespace $.Release.Name $role | quote }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
    {{- range $targets }}
    rbac.authorization.k8s.io/aggregate-to-{{ . }}: "true"
    {{- end }}
rules:
  {{- if eq $role "view" }}
  - {apiGroups: [operator.quantadb], resources: [quantadbs, quantadbs/status, quantadbs/scale], verbs: [get, list, watch]}
  {{- else }}
  - {apiGroups: [operator.quantadb], resources: [quantadbs], verbs: [create, update, patch, delete, deletecollection]}
  - {apiGroups: [operator.quantadb], resources: [quantadbs/scale], verbs: [update, patch]}
  {{- end }}
{{- end }}
{{- end }}
