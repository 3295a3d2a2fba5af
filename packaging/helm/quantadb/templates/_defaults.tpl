{{/* Values whose defaults depend on the cluster; see quantadb.defaults.  Each template is empty for "false". */}}

{{/* By default, the chart stays out of the way of a user who configures TLS with parameters. */}}
{{- define "quantadb.generatesCertificate" -}}
{{- if .Values.tls.existingSecret -}}
{{- else if kindIs "bool" .Values.tls.enabled -}}
{{ if .Values.tls.enabled }}true{{ end }}
{{- else if not (regexMatch "(?i)(^| )ssl( |$)" (keys .Values.parameters | join " ")) -}}
{{ if include "quantadb.defaults" . | contains "tls" }}true{{ end }}
{{- end -}}
{{- end }}

{{/* The Secret with the certificate.  Empty without TLS. */}}
{{- define "quantadb.tlsSecretName" -}}
{{ if include "quantadb.generatesCertificate" . }}{{ include "quantadb.name" . }}-tls{{ else }}{{ .Values.tls.existingSecret }}{{ end }}
{{- end }}

{{/* Can a pod connect to its own server without a password? */}}
{{- define "quantadb.trustsSocket" -}}
{{- if .Values.pgHba -}}
{{- $rule := printf "(?m)^[ \t]*local[ \t]+(all|postgres)[ \t]+(all|%s)[ \t]+(trust|peer)\\b" (regexQuoteMeta .Values.auth.username) -}}
{{ if regexMatch $rule .Values.pgHba }}true{{ end }}
{{- else if not (regexMatch "(^|\\s)(-A\\s*|--auth(-local)?[= ])['\"]?(scram|md5|password|reject)" .Values.initdb.args) -}}
true
{{- end -}}
{{- end }}

{{/* Does the superuser's password follow its Secret? */}}
{{- define "quantadb.followsSecret" -}}
{{- if kindIs "bool" .Values.auth.followSecret -}}
{{ if .Values.auth.followSecret }}true{{ end }}
{{- else if include "quantadb.trustsSocket" . -}}
{{ if include "quantadb.defaults" . | contains "followSecret" }}true{{ end }}
{{- end -}}
{{- end }}
