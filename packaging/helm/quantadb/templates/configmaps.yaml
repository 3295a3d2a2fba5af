apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quantadb.metadata" (list . "") | nindent 2 }}
  {{- if include "quantadb.connected" . }}
  annotations:
    quantadb/defaults: {{ include "quantadb.defaults" . | quote }}
    {{- with include "quantadb.createJob" . }}
    quantadb/create-job: {{ quote . }}
    {{- end }}
    {{- /* The operator runs Helm again when one of these has lost its claim. */}}
    {{- with include "quantadb.absentReplicas" . }}
    quantadb/absent-replicas: {{ quote . }}
    {{- end }}
  {{- end }}
data:
  # checks.yaml reads this number at the next upgrade.
  voters: {{ .Values.voters | int | quote }}
  {{- range list "server" "witness" "router" }}
  {{ . }}.conf: {{ include "quantadb.parameters" (list $ .) | trim | printf "%s\n" | quote }}
  {{- end }}
  # Only a pod that has the generated certificate reads this, so TLS can be turned on and off in a rolling update.
  tls.conf: |
    ssl = 'on'
    ssl_cert_file = '/etc/quantadb/tls/tls.crt'
    ssl_key_file = '/etc/quantadb/tls/tls.key'
  {{- if include "quantadb.declaresAccounts" . }}
  accounts.json: {{ dict "roles" (.Values.roles | default list) "databases" (.Values.databases | default list) | toJson | quote }}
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
  {{- include "quantadb.yaml" . | nindent 2 }}
{{- end }}
