{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  {{- include "quantadb.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}{{ include "quantadb.yaml" . | nindent 4 }}{{ end }}
spec:
  selector:
    matchLabels:
      {{- include "quantadb.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: http
      path: /metrics
      interval: {{ quote .Values.monitoring.interval }}
      scheme: https
      authorization:
        credentials:
          name: {{ .Values.monitoring.tokenSecret | default (print (include "quantadb.name" .) "-monitor-token") | quote }}
          key: token
      # The cluster creates its own CA when it starts, so the chart cannot name it.
      tlsConfig: {insecureSkipVerify: true}
{{- end }}
{{- if .Values.monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "quantadb.metadata" (list . "") | nindent 2 }}
    {{- with .Values.monitoring.labels }}{{ include "quantadb.yaml" . | nindent 4 }}{{ end }}
spec:
  {{- .Files.Get "files/alerts.yml" | fromYaml | toYaml | nindent 2 }}
{{- end }}
