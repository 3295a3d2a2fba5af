{{/*
Not empty if an upgrade must replace all pods of a StatefulSet at once.  Takes a list of the context, the
StatefulSet's name, and the checksum of its new pod template.

A rolling update replaces the last pod and waits until it is ready, which it never is without the others.
If no pod is ready, replacing them all interrupts no client.  A pod that was ready within the last minute
counts as ready, because a failover may be all that it waits for.  So does one in which only a sidecar fails,
because its server still has sessions, and gets new ones from the router pods.
*/}}
{{- define "quantadb.stuck" -}}
{{- $ := first . -}}
{{- $name := index . 1 -}}
{{- $set := lookup "apps/v1" "StatefulSet" $.Release.Namespace $name -}}
{{- $pods := dig "status" "replicas" 0 $set | int -}}
{{- $changes := ne (dig "metadata" "annotations" "checksum/pod" "" $set) (last .) -}}
{{- $stuck := and $pods (or $changes (lt (dig "status" "updatedReplicas" 0 $set | int) $pods)) -}}
{{- $recently := dateInZone "2006-01-02T15:04:05Z" (now | dateModify "-1m") "UTC" -}}
{{- range until (dig "spec" "replicas" 0 $set | int | max $pods | int) -}}
  {{- $status := lookup "v1" "Pod" $.Release.Namespace (printf "%s-%d" $name .) | dig "status" dict -}}
  {{- $started := "" -}}
  {{- $serves := false -}}
  {{- $sidecarFails := false -}}
  {{- range $status.containerStatuses -}}
    {{- if eq .name "postgres" -}}
      {{- $started = dig "state" "running" "startedAt" "" . -}}
      {{- $serves = .ready -}}
    {{- else if not .ready -}}
      {{- $sidecarFails = true -}}
    {{- end -}}
  {{- end -}}
  {{- /* On a lost node, the statuses of all containers stay as they were. */ -}}
  {{- if and $serves $sidecarFails }}{{ $stuck = false }}{{ end -}}
  {{- range $status.conditions -}}
    {{- if eq .type "Ready" -}}
      {{- $since := .lastTransitionTime | default "" -}}
      {{- if or (eq .status "True") (and $started (gt $since $started) (gt $since $recently)) }}{{ $stuck = false }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{ if $stuck }}true{{ end }}
{{- end }}
