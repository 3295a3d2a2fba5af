{{/*
The parameters of a component, as lines of postgresql.conf.  Takes a list of the context and the
component.  A witness or router has no tables, so it gets only QuantaDB's, TLS and logging parameters.
*/}}
{{- define "quantadb.parameters" -}}
{{- $ := first . -}}
{{- $server := eq (last .) "server" -}}
{{- $all := dict "quantadb.cluster_name" (include "quantadb.clusterName" $) "quantadb.voters" (include "quantadb.voters" $) "quantadb.found" $.Values.found -}}
{{- if not $server -}}
  {{- $_ := set $all "shared_buffers" "8MB" -}}
{{- end -}}
{{- if $server -}}
  {{- /* The image asks these pods for data before it creates a cluster. */ -}}
  {{- $replicas := list -}}
  {{- range untilStep (int $.Values.voters) (include "quantadb.replicas" $ | int) 1 -}}
    {{- $replicas = printf "%s-%d" (include "quantadb.name" $) . | append $replicas -}}
  {{- end -}}
  {{- with include "quantadb.absentReplicas" $ }}{{ $replicas = splitList " " . | concat $replicas }}{{ end -}}
  {{- with $replicas }}{{ $_ := join ", " . | set $all "quantadb_container.replicas" }}{{ end -}}
  {{- /* An autoscaler can add these.  Each name resolves only while its pod exists. */ -}}
  {{- $name := include "quantadb.name" $ -}}
  {{- $possible := list -}}
  {{- range untilStep (int $.Values.voters) 32 1 -}}
    {{- $possible = printf "%s-%d.%s-pods.%s.svc.%s" $name . $name $.Release.Namespace $.Values.clusterDomain | append $possible -}}
  {{- end -}}
  {{- $_ := join ", " $possible | set $all "quantadb_container.possible_replicas" -}}
{{- end -}}
{{- if eq (last .) "witness" -}}
  {{- /* Otherwise a witness that is taken out of the list would copy the data, to join as a replica. */ -}}
  {{- $_ := set $all "quantadb.join_as" "none" -}}
{{- end -}}
{{- if and (eq (last .) "router") (include "quantadb.sleeps" $) -}}
  {{- $scale := print "quantadb-scale " (include "quantadb.name" $) " " -}}
  {{- $wake := include "quantadb.running" $ | empty | ternary "" (print $scale (include "quantadb.replicas" $)) -}}
  {{- $all = merge $all (dict "quantadb.sleep_after" $.Values.sleep.after "quantadb.sleep_command" (print $scale 0)
    "quantadb.sleep_timeout" "5min" "quantadb.router_timeout" "5min" "authentication_timeout" "5min") -}}
  {{- $_ := set $all "quantadb.wake_command" $wake -}}
{{- end -}}
{{- if $.Values.tls.existingSecret -}}
  {{- $all = merge $all (dict "ssl" "on" "ssl_cert_file" "/etc/quantadb/tls/tls.crt" "ssl_key_file" "/etc/quantadb/tls/tls.key") -}}
{{- end -}}
{{- range $name, $value := $.Values.parameters -}}
  {{- if and (not (kindIs "invalid" $value)) (or $server (regexMatch "^(quantadb[.]|ssl|log_)" (lower $name))) -}}
    {{- $_ := set $all $name $value -}}
  {{- end -}}
{{- end -}}
{{- range $name, $value := $all }}
{{ $name }} = '{{ include "quantadb.text" $value | replace "\\" "\\\\" | replace "'" "''" }}'
{{- end -}}
{{- end }}

{{/* Changes only if the component needs a restart to apply its parameters.  Takes the same list. */}}
{{- define "quantadb.restartChecksum" -}}
{{- $names := (first .).Files.Lines "files/restart-parameters.txt" -}}
{{- $lines := list -}}
{{- range include "quantadb.parameters" . | trim | splitList "\n" -}}
  {{- if has (splitList " " . | first | lower) $names -}}
    {{- $lines = append $lines . -}}
  {{- end -}}
{{- end -}}
{{ join "\n" $lines | sha256sum }}
{{- end }}
