{{/* What an application needs to connect.  packaging/container/accounts.sh creates the role and the database. */}}
{{- define "quantadb.appSecret" }}
{{- $copy := .quantadbCopy }}
{{- with include "quantadb.appOwner" . }}
{{- $owner := . }}
{{- $app := $.Values.app }}
{{- $name := include "quantadb.name" $ }}
{{- $domain := printf "%s.svc.%s" $.Release.Namespace $.Values.clusterDomain }}
{{- $port := int $.Values.service.port }}
{{- $data := dict "username" $owner "host" (printf "%s.%s" $name $domain) "port" (toString $port) "dbname" $app.database }}
{{- $user := $owner }}
{{- $options := include "quantadb.tlsSecretName" $ | empty | ternary list (list "sslmode=require") }}
{{- $jdbc := append $options (print "user=" $owner) }}
{{- $lost := include "quantadb.appPasswordLost" $ }}
{{- /* A copy of the password in another Secret would be wrong after the next change of that Secret. */}}
{{- if not (or $app.existingSecret $lost) }}
  {{- $kept := include "quantadb.keptValue" (list $ "-app" "password") | b64dec }}
  {{- $password := $app.password | default $kept }}
  {{- if not $password }}
    {{- if not (include "quantadb.connected" $) }}
      {{- fail "cannot generate a password without a connection to Kubernetes: set app.existingSecret or app.password" }}
    {{- end }}
    {{- if include "quantadb.hasVolumes" $ }}
      {{- fail (printf "a generated password would replace that of role %s if it exists: set app.password or app.existingSecret" $owner) }}
    {{- end }}
    {{- $password = randAlphaNum 32 }}
  {{- end }}
  {{- $_ := set $data "password" $password }}
  {{- $_ := set $copy (include "quantadb.copyKey" (list $ "-app" "password")) (b64enc $password) }}
  {{- /* The pods use the first line.  libpq does not read a plus sign as a space. */}}
  {{- $encoded := regexFind "^[^\r\n]*" $password | urlquery | replace "+" "%20" }}
  {{- $user = print $owner ":" $encoded }}
  {{- $jdbc = append $jdbc (print "password=" $encoded) }}
{{- end }}
{{- range $key, $service := dict "uri" $name "uri-ro" (print $name "-ro") }}
  {{- $_ := set $data $key (printf "postgresql://%s@%s.%s:%d/%s?%s" $user $service $domain $port $app.database (join "&" $options) | trimSuffix "?") }}
{{- end }}
{{- $_ := set $data "jdbc-uri" (printf "jdbc:postgresql://%s:%d/%s?%s" $data.host $port $app.database (join "&" $jdbc)) }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quantadb.metadata" (list $ "-app") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    {{- if $lost }}
    quantadb/password-lost: "true"
    {{- end }}
type: Opaque
data:
  {{- range $key, $value := $data }}
  {{ $key }}: {{ b64enc $value | quote }}
  {{- end }}
{{- end }}
{{- end }}
