{{- if and .Values.router.replicas (not (include "quantadb.sleeps" .)) }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "quantadb.metadata" (list . "-router") | nindent 2 }}
spec:
  replicas: {{ include "quantadb.running" . | empty | ternary 0 (int .Values.router.replicas) }}
  strategy:
    type: RollingUpdate
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels:
      {{- include "quantadb.selector" . | nindent 6 }}
      app.kubernetes.io/component: router
  template:
    {{- include "quantadb.pod" (list . "router") | nindent 4 }}
{{- end }}
