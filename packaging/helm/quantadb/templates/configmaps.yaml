apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quantadb.metadata" (list . "") | nindent 2 }}
data:
  # checks.yaml reads this number at the next upgrade.
  voters: {{ .Values.voters | int | quote }}
  {{- range list "server" "witness" "router" }}
  {{ . }}.conf: |
    {{- include "quantadb.parameters" (list $ .) | trim | nindent 4 }}
  {{- end }}
  {{- with .Values.pgHba }}
  pg_hba.conf: {{ printf "%s\n" (trim .) | quote }}
  {{- end }}
{{- with .Values.initdb.scripts }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quantadb.metadata" (list $ "-initdb") | nindent 2 }}
data:
  {{- toYaml . | nindent 2 }}
{{- end }}
