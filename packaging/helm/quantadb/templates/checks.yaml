{{- /* Rejects combinations of values.  values.schema.json checks each value by itself. */ -}}
{{- $name := include "quantadb.name" . }}
{{- $voters := int .Values.voters }}
{{- $replicas := include "quantadb.replicas" . | int }}

{{- if not (and .Values.image.repository (or .Values.image.tag .Values.image.digest)) }}
  {{- fail "image.repository and image.tag are required: build the image with \"make image\" and push it to your registry" }}
{{- end }}

{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) }}
  {{- fail (printf "%q is not a valid name for a Service: set fullnameOverride to a name that begins with a letter and has no dots" $name) }}
{{- end }}

{{- if ne (mod $voters 2 | int) (ternary 0 1 .Values.witness.enabled) }}
  {{- fail "voters must be odd without a witness and even with one, because an even number of votes tolerates no more failures" }}
{{- end }}

{{- if and $replicas (lt $replicas $voters) }}
  {{- fail (printf "replicas (%d) must be 0 or at least voters (%d)" $replicas $voters) }}
{{- end }}

{{- /* A pod must lose its vote before it is deleted, or the majority could be lost. */}}
{{- $installed := lookup "v1" "ConfigMap" .Release.Namespace $name | dig "data" "voters" "0" | int }}
{{- if and $replicas (lt $replicas $installed) }}
  {{- fail (printf "the cluster has %d voters: lower voters first with replicas=%d, and lower replicas when the votes have moved" $installed $installed) }}
{{- end }}

{{- /* PostgreSQL ignores the case of a name. */}}
{{- $parameters := dict }}
{{- range $parameter, $value := .Values.parameters }}
  {{- if regexMatch "^(include|include_dir|include_if_exists|port|listen_addresses|data_directory|hba_file|config_file|unix_socket_directories|quantadb[.](voters|cluster_name|secret_file|found|join_as|stop_if_blank|node_name|advertise_host|listen_addresses|[a-z_]+_port))$" (lower $parameter) }}
    {{- fail (printf "parameter %s cannot be set, because the chart controls it" $parameter) }}
  {{- end }}
  {{- if not (kindIs "invalid" $value) }}
    {{- if hasKey $parameters (lower $parameter) }}
      {{- fail (printf "parameter %s is set twice" $parameter) }}
    {{- end }}
    {{- $_ := set $parameters (lower $parameter) $value }}
  {{- end }}
{{- end }}

{{- if gt (add $replicas .Values.router.replicas (ternary 1 0 .Values.witness.enabled)) 32 }}
  {{- fail "a cluster can have at most 32 members, including the witness and the routers" }}
{{- end }}

{{- if and (include "quantadb.sleeps" .) (or .Values.witness.enabled (ne (int .Values.router.replicas) 1)) }}
  {{- fail "sleep.after requires router.replicas=1, and cannot be combined with a witness" }}
{{- end }}

{{- if and .Values.auth.existingSecret (or .Values.auth.password .Values.auth.clusterSecret) }}
  {{- fail "auth.existingSecret cannot be combined with auth.password or auth.clusterSecret" }}
{{- end }}

{{- if .Values.backup.enabled }}
  {{- if not .Values.backup.repository.type }}
    {{- fail "backup.enabled requires backup.repository.type" }}
  {{- end }}
  {{- range list "archive_mode" "archive_command" "archive_library" "quantadb.backup_command" "quantadb.backup_interval" }}
    {{- if hasKey $parameters . }}
      {{- fail (printf "parameter %s cannot be set together with backup.enabled" .) }}
    {{- end }}
  {{- end }}
{{- else if or .Values.restore.from .Values.restore.time }}
  {{- fail "restore.from and restore.time require backup.enabled" }}
{{- else if eq (toString .Values.backup.seed) "backup" }}
  {{- fail "backup.seed requires backup.enabled" }}
{{- end }}

{{- if ge (int .Values.stopDelaySeconds) (sub .Values.terminationGracePeriodSeconds 9) }}
  {{- fail "terminationGracePeriodSeconds must exceed stopDelaySeconds by at least 10, to leave time for a switchover" }}
{{- end }}
