apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
{{- $kind := ternary "ClusterRole" "Role" .Values.allNamespaces }}
{{- range $namespace := ternary (list "") (.Values.namespaces | default (list .Release.Namespace)) .Values.allNamespaces }}
{{- $name := eq $namespace $.Release.Namespace | ternary $.Release.Name (print $.Release.Namespace ":" $.Release.Name) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ quote $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
rules:
  - {apiGroups: [operator.quantadb], resources: [quantadbs], verbs: [get, list]}
  - {apiGroups: [operator.quantadb], resources: [quantadbs/status], verbs: [patch]}
  - {apiGroups: [""], resources: [events], verbs: [list, create]}
  - {apiGroups: [""], resources: [pods], verbs: [get, list, create, patch, delete]}
  - {apiGroups: [""], resources: [pods/eviction], verbs: [create]}
  - {apiGroups: [""], resources: [pods/exec], verbs: [get, create]}
  - {apiGroups: [""], resources: [pods/log], verbs: [get]}
  # The operator cannot delete a volume.
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, patch]}
  # Only a holder of this right can give it to the router of serverless mode.
  - {apiGroups: [apps], resources: [statefulsets/scale], verbs: [patch]}
  # The objects of the database's chart, and Helm's record of them.
  {{- range $group, $resources := dict
    "" (list "configmaps" "secrets" "services" "serviceaccounts")
    "apps" (list "statefulsets" "deployments")
    "policy" (list "poddisruptionbudgets")
    "networking.k8s.io" (list "networkpolicies")
    "rbac.authorization.k8s.io" (list "roles" "rolebindings")
    "monitoring.coreos.com" (list "podmonitors" "prometheusrules") }}
  - {apiGroups: [{{ quote $group }}], resources: {{ toJson $resources }}, verbs: [get, list, watch, create, update, patch, delete]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ quote $name }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels:
    {{- include "operator.labels" $ | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ quote $.Release.Name }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
