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
  {{- if eq (lower $parameter) "quantadb.role_change_command" }}
    {{- fail (printf "parameter %s cannot be set for all pods; use a webhook instead" $parameter) }}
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

{{- $app := .Values.app | default dict }}
{{- $owner := include "quantadb.appOwner" . }}
{{- if and (not $owner) (or $app.owner $app.password $app.existingSecret) }}
  {{- fail "app.owner, app.password and app.existingSecret require app.database" }}
{{- else if and $app.password $app.existingSecret }}
  {{- fail "app.existingSecret cannot be combined with app.password" }}
{{- else if eq (toString $app.existingSecret) (print $name "-app") }}
  {{- fail (printf "app.existingSecret cannot be %s-app, because the chart writes that Secret" $name) }}
{{- else if has $app.database (list "postgres" "template0" "template1") }}
  {{- fail (printf "app.database cannot be %s, which every cluster has" $app.database) }}
{{- else if or (has $owner (list .Values.auth.username "public" "none")) (hasPrefix "pg_" $owner) }}
  {{- fail (printf "app.owner cannot be %s, which is the superuser or a reserved name" $owner) }}
{{- end }}
{{- if and (or $owner .Values.auth.followSecret) (not (include "quantadb.trustsSocket" .)) }}
  {{- fail "app.database and auth.followSecret need the line \"local all all trust\" in pgHba" }}
{{- end }}

{{- $roles := list .Values.auth.username $owner }}
{{- range .Values.roles }}
  {{- if or (has .name $roles) (has .name (list "public" "none" "quantadb_admin")) (hasPrefix "pg_" .name) }}
    {{- fail (printf "roles cannot have %s, which is listed twice, is the superuser or app.owner, or is a reserved name" .name) }}
  {{- end }}
  {{- $roles = append $roles .name }}
{{- end }}
{{- $databases := list "postgres" "template0" "template1" ($app.database | default "") }}
{{- range .Values.databases }}
  {{- if has .name $databases }}
    {{- fail (printf "databases cannot have %s, which is listed twice, is app.database, or exists in every cluster" .name) }}
  {{- else if not (has .owner $roles) }}
    {{- fail (printf "the owner of database %s must be one of roles, app.owner or the superuser" .name) }}
  {{- end }}
  {{- $databases = append $databases .name }}
{{- end }}
{{- if and (include "quantadb.declaresAccounts" .) (not (include "quantadb.trustsSocket" .)) }}
  {{- fail "roles and databases need the line \"local all all trust\" in pgHba" }}
{{- end }}

{{- if and .Values.tls.existingSecret (eq (toString .Values.tls.enabled) "false") }}
  {{- fail "tls.existingSecret cannot be combined with tls.enabled=false" }}
{{- end }}
{{- if and .Values.tls.extraNames (not (include "quantadb.generatesCertificate" .)) }}
  {{- fail "tls.extraNames applies only to a generated certificate: set tls.enabled=true, without tls.existingSecret" }}
{{- end }}

{{- /* The pods would not move their WAL.  Without the StatefulSet, the claims that it has left tell. */}}
{{- $claims := lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "volumeClaimTemplates" list }}
{{- if not $claims }}
  {{- range list "data" "wal" }}
    {{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "%s-%s-0" . $name) }}{{ $claims = append $claims . }}{{ end }}
  {{- end }}
{{- end }}
{{- if and $claims (ne (len $claims) (include "quantadb.separatesWal" . | empty | ternary 1 2)) }}
  {{- fail "walStorage.enabled cannot be changed while the cluster has volumes: restore a backup into a new release" }}
{{- end }}

{{- range .Values.extraVolumes }}
  {{- if has .name (list "data" "wal" "tmp" "shm" "config" "secrets" "passwords" "hba" "tls" "initdb" "backup-ca" "quantadb-backup-keys") }}
    {{- fail (printf "extraVolumes cannot have the name %s, which the chart uses" .name) }}
  {{- end }}
{{- end }}

{{- if and (hasKey $parameters "ssl") (not (hasKey $parameters "ssl_cert_file")) (not (kindIs "bool" .Values.tls.enabled)) (not .Values.tls.existingSecret) }}
  {{- if lookup "v1" "Secret" .Release.Namespace (print (include "quantadb.name" .) "-tls") }}
    {{- if include "quantadb.defaults" . | contains "tls" }}
      {{- fail "parameter ssl would remove the generated certificate: set tls.enabled instead" }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if .Values.backup.enabled }}
  {{- if and .Values.backup.time (or (hasKey $parameters "quantadb.backup_time") (regexMatch "^0+[a-z]" .Values.backup.interval)) }}
    {{- fail "backup.time requires a backup.interval above 0, and cannot be combined with the parameter quantadb.backup_time" }}
  {{- end }}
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
{{- else if .Values.backup.time }}
  {{- fail "backup.time requires backup.enabled" }}
{{- else if eq (toString .Values.backup.seed) "backup" }}
  {{- fail "backup.seed requires backup.enabled" }}
{{- end }}

{{- if ge (int .Values.stopDelaySeconds) (sub .Values.terminationGracePeriodSeconds 9) }}
  {{- fail "terminationGracePeriodSeconds must exceed stopDelaySeconds by at least 10, to leave time for a switchover" }}
{{- end }}
