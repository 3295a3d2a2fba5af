{{/*
A CA, and the certificate that all pods present to clients.  Helm cannot read a certificate, so annotations
say what it was issued for and until when it is kept.  A renewal keeps the CA, and so clients need no change.
*/}}
{{- define "quantadb.tlsObjects" }}
{{- $copy := .quantadbCopy }}
{{- if include "quantadb.generatesCertificate" . }}
{{- if not (include "quantadb.connected" .) }}
  {{- fail "cannot generate a certificate without a connection to Kubernetes: set tls.existingSecret" }}
{{- end }}
{{- $name := include "quantadb.name" . }}
{{- $days := .Values.tls.days | default 1825 | int }}
{{- $domain := printf "%s.svc.%s" .Release.Namespace .Values.clusterDomain }}
{{- $hosts := list }}
{{- range list $name (print $name "-ro") }}
  {{- $hosts = concat $hosts (list . (print . "." $.Release.Namespace) (print . "." $.Release.Namespace ".svc") (print . "." $domain)) }}
{{- end }}
{{- $hosts = concat $hosts (list (printf "*.%s-pods.%s" $name $domain) "localhost") }}
{{- $addresses := list }}
{{- range .Values.tls.extraNames }}
  {{- if regexMatch "^[0-9.]+$|:" . }}{{ $addresses = append $addresses . }}{{ else }}{{ $hosts = append $hosts . }}{{ end }}
{{- end }}

{{- $authority := dict }}
{{- range list "ca.crt" "ca.key" }}
  {{- $_ := set $authority . (include "quantadb.keptValue" (list $ "-ca" .)) }}
{{- end }}
{{- if has "" (values $authority) }}
  {{- $new := genCA (print $name " CA") 10950 }}
  {{- $authority = dict "ca.crt" (b64enc $new.Cert) "ca.key" (b64enc $new.Key) }}
{{- end }}
{{- range $key, $value := $authority }}
  {{- $_ := set $copy (include "quantadb.copyKey" (list $ "-ca" $key)) $value }}
{{- end }}
{{- $ca := get $authority "ca.crt" }}

{{- $kept := lookup "v1" "Secret" .Release.Namespace (print $name "-tls") }}
{{- $request := list $ca $hosts $addresses $days (int .Values.tls.serial) | toJson | sha256sum }}
{{- $format := "2006-01-02T15:04:05Z" }}
{{- $renewal := dig "metadata" "annotations" "quantadb/renew-after" "" $kept }}
{{- $data := dig "data" dict $kept }}
{{- if or (ne $request (dig "metadata" "annotations" "checksum/request" "" $kept)) (lt $renewal (dateInZone $format now "UTC")) }}
  {{- $new := genSignedCert $name $addresses $hosts $days (buildCustomCert $ca (get $authority "ca.key")) }}
  {{- $data = dict "ca.crt" $ca "tls.crt" (b64enc $new.Cert) "tls.key" (b64enc $new.Key) }}
  {{- $renewal = dateInZone $format (now | dateModify (printf "%dh" (mul $days 16))) "UTC" }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quantadb.metadata" (list . "-tls") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
    checksum/request: {{ quote $request }}
    quantadb/renew-after: {{ quote $renewal }}
type: kubernetes.io/tls
data:
  {{- include "quantadb.yaml" $data | nindent 2 }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "quantadb.metadata" (list . "-ca") | nindent 2 }}
  annotations:
    helm.sh/resource-policy: keep
type: Opaque
data:
  {{- include "quantadb.yaml" $authority | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "quantadb.metadata" (list . "-ca") | nindent 2 }}
data:
  ca.crt: {{ b64dec $ca | quote }}
{{- end }}
{{- end }}
