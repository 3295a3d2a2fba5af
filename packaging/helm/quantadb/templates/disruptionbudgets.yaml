# One budget covers the witness and the pods with data, whichever is the primary.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "quantadb.metadata" (list . "") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    {{- include "quantadb.statefulPods" . | nindent 4 }}
{{- if .Values.router.replicas }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "quantadb.metadata" (list . "-router") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "quantadb.selector" . | nindent 6 }}
      app.kubernetes.io/component: router
{{- end }}
