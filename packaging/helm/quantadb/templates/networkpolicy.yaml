{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "quantadb.metadata" (list . "") | nindent 2 }}
spec:
  podSelector:
    matchLabels:
      {{- include "quantadb.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              {{- include "quantadb.selector" . | nindent 14 }}
    {{- if include "quantadb.createJob" . }}
    - from:
        - podSelector:
            matchLabels:
              {{- include "quantadb.createLabels" . | nindent 14 }}
      ports: [{port: 5432}, {port: 8432}]
    {{- end }}
    {{- /* A rule with an empty "from" would admit everyone. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{ include "quantadb.json" . }}
      ports: [{port: 5432}, {port: 9432}, {port: 9433}]
    {{- end }}
    {{- with .Values.networkPolicy.monitoring }}
    - from: {{ include "quantadb.json" . }}
      ports: [{port: 8432}]
    {{- end }}
{{- end }}
