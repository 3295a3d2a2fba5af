{{/*
The prefix of all object names.  A StatefulSet's name can have 52 characters, and the witness adds
eight.  A longer name ends in a hash, so that two releases do not collide.
*/}}
{{- define "quantadb.name" -}}
{{- $name := .Values.fullnameOverride | default .Release.Name -}}
{{- if gt (len $name) 44 -}}
{{ $name | trunc 35 | trimSuffix "-" }}-{{ $name | sha256sum | trunc 8 }}
{{- else -}}
{{ $name }}
{{- end -}}
{{- end }}

{{- define "quantadb.clusterName" -}}
{{ .Values.clusterName | default (include "quantadb.name" .) }}
{{- end }}

{{- define "quantadb.secretName" -}}
{{ .Values.auth.existingSecret | default (include "quantadb.name" .) }}
{{- end }}

{{/* Empty without a database for an application.  The value is missing in a reused release of 0.3.0. */}}
{{- define "quantadb.appOwner" -}}
{{ with .Values.app }}{{ if .database }}{{ .owner | default .database }}{{ end }}{{ end }}
{{- end }}

{{/* Empty unless roles or databases are declared. */}}
{{- define "quantadb.declaresAccounts" -}}
{{ if or .Values.roles .Values.databases }}true{{ end }}
{{- end }}

{{/* Empty unless one of those roles has a password. */}}
{{- define "quantadb.hasRolePasswords" -}}
{{ range .Values.roles }}{{ if .passwordSecret }}true{{ end }}{{ end }}
{{- end }}

{{/* Empty unless the WAL has its own volumes. */}}
{{- define "quantadb.separatesWal" -}}
{{ if (.Values.walStorage | default dict).enabled }}true{{ end }}
{{- end }}

{{- define "quantadb.image" -}}
{{ .Values.image.repository }}{{ with .Values.image.tag }}:{{ . }}{{ end }}{{ with .Values.image.digest }}@{{ . }}{{ end }}
{{- end }}

{{/*
Without a connection, checks.yaml cannot know how many voters are installed.  One voter then gets three
pods by default, so that a step from three voters to one deletes no pod.  A step from five to one is still
unsafe if a deleted pod is the primary or the Raft leader, because those lose their votes last.
*/}}
{{- define "quantadb.replicas" -}}
{{- if not (kindIs "invalid" .Values.replicas) -}}
{{ int .Values.replicas }}
{{- else if eq (int .Values.voters) 1 -}}
{{ include "quantadb.connected" . | empty | ternary 3 1 }}
{{- else -}}
{{ int .Values.voters }}
{{- end -}}
{{- end }}

{{/* Empty if the release is scaled to zero. */}}
{{- define "quantadb.running" -}}
{{ if ne (include "quantadb.replicas" .) "0" }}true{{ end }}
{{- end }}

{{/* Empty unless the router stops the cluster when it is idle.  The value is missing in a reused release of 0.3.0. */}}
{{- define "quantadb.sleeps" -}}
{{ if (.Values.sleep | default dict).after }}true{{ end }}
{{- end }}

{{/* quantadb.voters.  A member's host name is the name of its pod; see services.yaml. */}}
{{- define "quantadb.voters" -}}
{{- $name := include "quantadb.name" . -}}
{{- range $i := until (int .Values.voters) }}{{ if $i }}, {{ end }}{{ $name }}-{{ $i }}{{ end -}}
{{- if .Values.witness.enabled }}, {{ $name }}-witness-0/witness{{ end -}}
{{- end }}

{{- define "quantadb.selector" -}}
app.kubernetes.io/name: quantadb
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the pods that can vote, as the body of a label selector. */}}
{{- define "quantadb.statefulPods" -}}
matchLabels:
  {{- include "quantadb.selector" . | nindent 2 }}
matchExpressions:
  - {key: app.kubernetes.io/component, operator: In, values: [server, witness]}
{{- end }}

{{/* Takes a list of the context and the suffix of the object's name. */}}
{{- define "quantadb.metadata" -}}
{{- $ := first . -}}
name: {{ print (include "quantadb.name" $) (last .) | quote }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  {{- include "quantadb.selector" $ | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
  helm.sh/chart: {{ $.Chart.Name }}-{{ $.Chart.Version | replace "+" "_" }}
{{- end }}

{{/* A value as text.  Helm would print a large number with an exponent. */}}
{{- define "quantadb.text" -}}
{{ if kindIs "string" . }}{{ . }}{{ else }}{{ toJson . }}{{ end }}
{{- end }}
