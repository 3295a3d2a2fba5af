{{- /* Each of these templates adds the values that clients depend on to quantadbCopy. */}}
{{- $_ := set . "quantadbCopy" dict }}
{{- include "quantadb.authSecret" . }}
{{- include "quantadb.tokenSecret" . }}
{{- include "quantadb.appSecret" . }}
{{- include "quantadb.tlsObjects" . }}
{{- /* A deleted Secret is restored from this one.  No object of another release has a dot in its name. */}}
{{- if include "quantadb.connected" . }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quantadb.metadata" (list . ".copy") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    quantadb/defaults: {{ include "quantadb.defaults" . | quote }}
type: Opaque
data: {{ include "quantadb.json" .quantadbCopy }}
{{- end }}
