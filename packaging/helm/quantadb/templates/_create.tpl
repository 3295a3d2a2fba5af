{{/*
The name of the Job that permits the voters to create an empty cluster, or nothing.  The operator needs none.

Only a first installation has one.  Without a connection, every rendering looks like that, so the user must say so.
An upgrade replaces a Job that has not ended, because its image may be wrong, and a Job cannot be changed.
The new one expires when the old one would have, since a sidecar can keep a Job from ever ending.
*/}}
{{- define "quantadb.createJob" -}}
{{- if not (hasKey . "quantadbCreates") -}}
  {{- $name := include "quantadb.name" . -}}
  {{- $map := lookup "v1" "ConfigMap" .Release.Namespace $name -}}
  {{- $creates := false -}}
  {{- if hasKey .Values.parameters "quantadb_operator.configuration" -}}
  {{- else if or (eq .Values.found "never") (eq (toString .Values.createCluster) "false") -}}
  {{- else if not .Release.IsInstall -}}
    {{- with dig "metadata" "annotations" "quantadb/create-job" "" $map | regexFind (print "^" $name "-create-[0-9]+$") -}}
      {{- with lookup "batch/v1" "Job" $.Release.Namespace . -}}
        {{- $creates = dig "status" "succeeded" 0 . | empty -}}
        {{- range (first .spec.template.spec.containers).env -}}
          {{- if eq .name "EXPIRES" }}{{ $_ := set $ "quantadbExpires" .value }}{{ end -}}
        {{- end -}}
        {{- range dig "status" "conditions" list . }}{{ if eq .type "Failed" }}{{ $creates = false }}{{ end }}{{ end -}}
      {{- end -}}
    {{- end -}}
  {{- else if .Values.createCluster -}}
    {{- $creates = true -}}
  {{- else if include "quantadb.connected" . -}}
    {{- $creates = not (or $map (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) (include "quantadb.hasVolumes" .)) -}}
  {{- end -}}
  {{- $_ := set . "quantadbCreates" $creates -}}
{{- end -}}
{{ if .quantadbCreates }}{{ include "quantadb.name" . }}-create-{{ .Release.Revision }}{{ end }}
{{- end }}

{{/* The labels of its pod.  Without the name of the release, nothing takes that pod for a member. */}}
{{- define "quantadb.createLabels" -}}
app.kubernetes.io/name: quantadb
app.kubernetes.io/component: create
quantadb/create: {{ include "quantadb.name" . | quote }}
{{- end }}
