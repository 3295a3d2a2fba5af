{{/* The token for the status pages and the metrics.  The image derives the same one from the cluster's secret. */}}
{{- define "quantadb.tokenSecret" }}
{{- $secret := get .quantadbCopy "auth.cluster-secret" }}
{{- with .Values.auth.existingSecret }}
  {{- $secret = lookup "v1" "Secret" $.Release.Namespace . | dig "data" "cluster-secret" "" }}
{{- end }}
{{- with b64dec $secret | trim | splitList "\n" | first | trim }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quantadb.metadata" (list $ "-monitor-token") | nindent 2 }}
type: Opaque
data:
  token: {{ print "quantadb monitor " . | sha256sum | b64enc | quote }}
{{- else }}
  {{- if and .Values.monitoring.podMonitor (not .Values.monitoring.tokenSecret) }}
    {{- fail "the PodMonitor needs a token, and the chart cannot read auth.existingSecret to derive it: create that Secret first, or without a connection to Kubernetes, set monitoring.tokenSecret" }}
  {{- end }}
{{- end }}
{{- end }}
