{{/*
What the chart learns from the objects that exist.  Any one of them may have been deleted, so each fact is
kept in two.  An answer is stored in the context, which saves requests and keeps one rendering consistent.
*/}}

{{/*
Empty if "lookup" does not work, as under "helm template" or Argo CD.  Nothing large may be read for this.

Every namespace has that ConfigMap, but "helm install" may have yet to create the namespace.  Without a
connection, Helm 4 assumes all API versions that there ever were, including those that no server still has.
With a connection, even an empty list is a result.
*/}}
{{- define "quantadb.connected" -}}
{{- if not (hasKey . "quantadbConnected") -}}
  {{- $versions := .Capabilities.APIVersions -}}
  {{- $assumed := or ($versions.Has "apps/v1beta1") ($versions.Has "extensions/v1beta1") ($versions.Has "policy/v1beta1") -}}
  {{- $found := lookup "v1" "ConfigMap" .Release.Namespace "kube-root-ca.crt" -}}
  {{- if not $found -}}
    {{- $found = and .Release.IsInstall (hasPrefix "v4." .Capabilities.HelmVersion.Version) (not $assumed) -}}
  {{- end -}}
  {{- if not $found -}}
    {{- $found = lookup "policy/v1" "PodDisruptionBudget" .Release.Namespace "" -}}
  {{- end -}}
  {{- $_ := set . "quantadbConnected" (empty $found | ternary "" "true") -}}
{{- end -}}
{{ .quantadbConnected }}
{{- end }}

{{/* Empty unless a voter has a volume. */}}
{{- define "quantadb.hasVolumes" -}}
{{- $found := false -}}
{{- range until (int .Values.voters) -}}
  {{- if not $found -}}
    {{- $found = lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" (include "quantadb.name" $) .) -}}
  {{- end -}}
{{- end -}}
{{ if $found }}true{{ end }}
{{- end }}

{{/* The replicas that have a volume, but are beyond "replicas", separated by spaces.  A stop leaves such volumes. */}}
{{- define "quantadb.absentReplicas" -}}
{{- if not (hasKey . "quantadbAbsent") -}}
  {{- $claims := dict -}}
  {{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items -}}
    {{- $_ := set $claims .metadata.name true -}}
  {{- end -}}
  {{- $name := include "quantadb.name" . -}}
  {{- $pods := list -}}
  {{- range untilStep (include "quantadb.replicas" . | max .Values.voters | int) 32 1 -}}
    {{- if printf "data-%s-%d" $name . | hasKey $claims }}{{ $pods = printf "%s-%d" $name . | append $pods }}{{ end -}}
  {{- end -}}
  {{- $_ := join " " $pods | set . "quantadbAbsent" -}}
{{- end -}}
{{ .quantadbAbsent }}
{{- end }}

{{/*
The defaults that are true for this cluster: "tls followSecret", one of these words, or "none".  They are chosen
once, so that neither an upgrade nor a repair changes them, and are recorded in two annotations.
*/}}
{{- define "quantadb.defaults" -}}
{{- if not (hasKey . "quantadbDefaults") -}}
  {{- $_ := set . "quantadbDefaults" (include "quantadb.findDefaults" . | trim | default "none") -}}
{{- end -}}
{{ .quantadbDefaults }}
{{- end }}

{{- define "quantadb.findDefaults" -}}
{{- $name := include "quantadb.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $map := lookup "v1" "ConfigMap" $namespace $name -}}
{{- $set := lookup "apps/v1" "StatefulSet" $namespace $name -}}
{{- $recorded := lookup "v1" "Secret" $namespace (print $name ".copy") | dig "metadata" "annotations" "quantadb/defaults" "" -}}
{{- $recorded = dig "metadata" "annotations" "quantadb/defaults" $recorded $map -}}
{{- if not (include "quantadb.connected" .) -}}
{{- else if not (or $map $set (include "quantadb.hasVolumes" .)) -}}
  {{- /* A new cluster has no clients yet. */ -}}
  tls followSecret
{{- else if has $recorded (list "tls followSecret" "tls" "followSecret" "none") -}}
  {{ $recorded }}
{{- else if lookup "v1" "ConfigMap" $namespace (print $name "-origin") -}}
  {{- /* This is the only record of a cluster that chart 0.4.0 has created. */ -}}
  tls followSecret
{{- else if $set -}}
  {{- /* The pods keep what they have. */ -}}
  {{- $volumes := dig "spec" "template" "spec" "volumes" list $set -}}
  {{- range $volumes -}}
    {{- if eq .name "config" }}{{ range .configMap.items }}{{ if eq .key "tls.conf" }}tls {{ end }}{{ end }}{{ end -}}
  {{- end -}}
  {{- range $volumes -}}
    {{- if eq .name "passwords" -}}
      {{- range dig "projected" "sources" list . -}}
        {{- range dig "secret" "items" list . }}{{ if eq .path $.Values.auth.username }}followSecret{{ end }}{{ end -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
{{- else if lookup "v1" "Secret" $namespace (print $name "-tls") | dig "metadata" "annotations" "checksum/request" "" -}}
  tls
{{- else if $map -}}
{{- else if lookup "v1" "Secret" $namespace $name | dig "metadata" "labels" "helm.sh/chart" "" | eq "quantadb-0.3.0" -}}
{{- else if hasKey .Values.parameters "quantadb_operator.configuration" -}}
  {{- /* Only the volumes are left.  The operator has never created a cluster with other defaults. */ -}}
  tls followSecret
{{- else -}}
  {{- /* Clients may need TLS, and none is harmed by the offer.  The password may have been set by hand. */ -}}
  tls
{{- end -}}
{{- end }}

{{/*
A generated value in base64, from its Secret or else from the copy.  Empty if neither has it.  Takes a list of
the context, the suffix of the Secret's name, and the key.
*/}}
{{- define "quantadb.keptValue" -}}
{{- $ := first . -}}
{{- $name := include "quantadb.name" $ -}}
{{- $value := lookup "v1" "Secret" $.Release.Namespace (print $name (index . 1)) | dig "data" (last .) "" -}}
{{- if not $value -}}
  {{- $value = lookup "v1" "Secret" $.Release.Namespace (print $name ".copy") | dig "data" (include "quantadb.copyKey" .) "" -}}
{{- end -}}
{{ $value }}
{{- end }}

{{/* The key of such a value in the copy.  Takes the same list. */}}
{{- define "quantadb.copyKey" -}}
{{ index . 1 | trimPrefix "-" | default "auth" }}.{{ last . }}
{{- end }}

{{/*
Empty unless the application's generated password is in no Secret any more.  The role then keeps it, and its
clients keep working.  Only the operator goes on in that case, because its status can ask for the password.
*/}}
{{- define "quantadb.appPasswordLost" -}}
{{- if and (hasKey .Values.parameters "quantadb_operator.configuration") (not .Values.app.password) (not .Values.app.existingSecret) -}}
  {{- if and (not (include "quantadb.keptValue" (list . "-app" "password"))) (include "quantadb.hasVolumes" .) -}}
    {{- $name := include "quantadb.name" . -}}
    {{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
    {{- $lost := empty $set -}}
    {{- range dig "spec" "template" "spec" "volumes" list $set -}}
      {{- range dig "projected" "sources" list . -}}
        {{- $lost = or $lost (eq (dig "secret" "name" "" .) (print $name "-app")) -}}
      {{- end -}}
    {{- end -}}
    {{- if $lost }}true{{ end -}}
  {{- end -}}
{{- end -}}
{{- end }}

{{/*
Empty at first, and changes whenever the router's ServiceAccount is created again.  That replaces the router's
pod, whose token is valid only for the deleted account, and which could therefore not wake the cluster.
*/}}
{{- define "quantadb.accountMark" -}}
{{- $name := print (include "quantadb.name" .) "-router" -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- if lookup "v1" "ServiceAccount" .Release.Namespace $name -}}
{{ dig "spec" "template" "metadata" "annotations" "quantadb/account" "" $set }}
{{- else if $set -}}
{{ dig "metadata" "generation" 1 $set | int }}
{{- end -}}
{{- end }}

{{/*
Empty unless the servers have, or may have, the hook of an earlier chart.  They keep it until a new image
restarts them anyway.
*/}}
{{- define "quantadb.keepsPlainStop" -}}
{{- if not (include "quantadb.connected" .) }}true{{ end -}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "quantadb.name" .) -}}
{{- range dig "spec" "template" "spec" "containers" list $set -}}
  {{- if and (eq .name "postgres") (eq .image (include "quantadb.image" $)) -}}
    {{- if dig "lifecycle" "preStop" "exec" "command" list . | has "sleep" }}true{{ end -}}
  {{- end -}}
{{- end -}}
{{- end }}
