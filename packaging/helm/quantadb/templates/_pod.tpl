{{/*
The pod template of a component.  Takes a list of the context and "server", "witness" or "router".
Any change of the result restarts the pods, so it has neither the voters nor the chart's version.
*/}}
{{- define "quantadb.pod" -}}
{{- $ := first . -}}
{{- $component := last . -}}
{{- $server := eq $component "server" -}}
{{- $own := ternary $.Values (get $.Values $component) $server -}}
{{- $name := include "quantadb.name" $ -}}
{{- $scripts := and $server (or $.Values.initdb.scripts $.Values.initdb.existingConfigMap) -}}
{{- $backup := and $server $.Values.backup.enabled -}}
{{- $sleeps := include "quantadb.sleeps" $ -}}
{{- $scales := and $sleeps (eq $component "router") -}}
{{- $tls := include "quantadb.tlsSecretName" $ -}}
{{- $owner := and $server (include "quantadb.appOwner" $) -}}
{{- $follows := and $server (include "quantadb.followsSecret" $) -}}
{{- $passwords := or $owner $follows (and $server (include "quantadb.hasRolePasswords" $)) -}}
{{- $extra := ternary $.Values dict $server -}}
metadata:
  labels:
    {{- include "quantadb.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ $component }}
    {{- with $.Values.podLabels }}{{ include "quantadb.yaml" . | nindent 4 }}{{ end }}
  annotations:
    checksum/restart-parameters: {{ include "quantadb.restartChecksum" . | quote }}
    {{- if or $extra.sidecars $extra.initContainers }}
    kubectl.kubernetes.io/default-container: postgres
    {{- end }}
    {{- with and $scales (include "quantadb.accountMark" $) }}
    quantadb/account: {{ quote . }}
    {{- end }}
    {{- with $.Values.podAnnotations }}{{ include "quantadb.yaml" . | nindent 4 }}{{ end }}
spec:
  automountServiceAccountToken: {{ empty $scales | not }}
  # A Service named "quantadb" or "postgres" would define variables that look like the image's.
  enableServiceLinks: false
  {{- with empty $scales | ternary $.Values.serviceAccountName (print $name "-router") }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  {{- with $.Values.priorityClassName }}
  priorityClassName: {{ quote . }}
  {{- end }}
  {{- with $.Values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  terminationGracePeriodSeconds: {{ int $.Values.terminationGracePeriodSeconds }}
  securityContext:
    {{- include "quantadb.yaml" $.Values.podSecurityContext | nindent 4 }}
  dnsConfig:
    # A pod that "kubectl scale" added has no Service of its own, and is found here.
    searches: [{{ printf "%s-pods.%s.svc.%s" $name $.Release.Namespace $.Values.clusterDomain | include "quantadb.word" }}]
  {{- include "quantadb.placement" (list $ $component $own) | nindent 2 }}
  {{- with $extra.initContainers }}
  initContainers:
    {{- include "quantadb.extraContainers" . | trim | nindent 4 }}
  {{- end }}
  containers:
    - name: postgres
      image: {{ eq $component "router" | ternary $.Values.router.image "" | default (include "quantadb.image" $) | quote }}
      imagePullPolicy: {{ include "quantadb.word" $.Values.image.pullPolicy }}
      securityContext:
        allowPrivilegeEscalation: false
        readOnlyRootFilesystem: true
        capabilities: {drop: [ALL]}
      resources:
        {{- include "quantadb.yaml" $own.resources | nindent 8 }}
      ports:
        - {name: postgres, containerPort: 5432}
        - {name: replication, containerPort: 6432}
        - {name: raft, containerPort: 7432}
        - {name: http, containerPort: 8432}
        - {name: router, containerPort: 9432}
        - {name: router-ro, containerPort: 9433}
      # There is no liveness probe: the port is closed while a clone is applied, and an unhealthy
      # primary steps down by itself.
      readinessProbe:
        httpGet: {path: /readiness, port: http}
        periodSeconds: 1
        timeoutSeconds: 3
        failureThreshold: 3
      {{- /* No Service leads to the pods that a sleep stops, and a client may be waiting for that stop. */}}
      {{- if and $.Values.stopDelaySeconds (not (and $sleeps $server)) }}
      lifecycle:
        preStop:
          {{- if and $server (not (include "quantadb.keepsPlainStop" $)) }}
          {{- /* An image of 0.5.0 lacks the script.  Its limit fits into the time that checks.yaml reserves. */}}
          exec:
            command: [sh, -c, 'sleep {{ int $.Values.stopDelaySeconds }}; [ ! -x "$0" ] || "$0" 6', /usr/local/lib/quantadb/outlast-voters.sh]
          {{- else }}
          exec: {command: [sleep, {{ int $.Values.stopDelaySeconds | quote }}]}
          {{- end }}
      {{- end }}
      env:
        {{- include "quantadb.environment" . | nindent 8 }}
      {{- if and $backup $.Values.backup.existingSecret }}
      envFrom:
        - secretRef: {name: {{ quote $.Values.backup.existingSecret }}}
      {{- end }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/postgresql/data}
        - {name: tmp, mountPath: /tmp}
        - {name: shm, mountPath: /dev/shm}
        - {name: config, mountPath: /etc/quantadb/conf.d, readOnly: true}
        - {name: secrets, mountPath: /etc/quantadb/secrets, readOnly: true}
        {{- if and $server $.Values.pgHba }}
        - {name: hba, mountPath: /etc/quantadb/hba, readOnly: true}
        {{- end }}
        {{- if and $server (include "quantadb.separatesWal" $) }}
        - {name: wal, mountPath: /var/lib/postgresql/wal}
        {{- end }}
        {{- if $passwords }}
        - {name: passwords, mountPath: /etc/quantadb/passwords, readOnly: true}
        {{- end }}
        {{- if $tls }}
        - {name: tls, mountPath: /etc/quantadb/tls, readOnly: true}
        {{- end }}
        {{- if $scripts }}
        - {name: initdb, mountPath: /docker-entrypoint-initdb.d, readOnly: true}
        {{- end }}
        {{- if and $backup $.Values.backup.existingSecret }}
        - {name: quantadb-backup-keys, mountPath: /etc/quantadb/backup-keys, readOnly: true}
        {{- end }}
        {{- if and $backup $.Values.backup.caConfigMap }}
        - {name: backup-ca, mountPath: /etc/quantadb/backup-ca, readOnly: true}
        {{- end }}
        {{- with $extra.extraVolumeMounts }}{{ include "quantadb.yaml" . | nindent 8 }}{{ end }}
    {{- with $extra.sidecars }}
    {{- include "quantadb.extraContainers" . | trim | nindent 4 }}
    {{- end }}
  volumes:
    {{- if and (eq $component "router") (not $sleeps) }}
    - {name: data, emptyDir: {}}
    {{- end }}
    - {name: tmp, emptyDir: {}}
    - {name: shm, emptyDir: {medium: Memory}}
    - name: config
      configMap:
        name: {{ quote $name }}
        items: [{key: {{ $component }}.conf, path: chart.conf}{{ if include "quantadb.generatesCertificate" $ }}, {key: tls.conf, path: 0-tls.conf}{{ end }}
          {{- if and $server (include "quantadb.declaresAccounts" $) }}, {key: accounts.json, path: accounts.json}{{ end }}]
    - name: secrets
      secret:
        secretName: {{ include "quantadb.secretName" $ | quote }}
        defaultMode: 288 # 0440
        items: [{key: password, path: password}, {key: cluster-secret, path: cluster-secret}]
    {{- if and $server $.Values.pgHba }}
    - name: hba
      configMap:
        name: {{ quote $name }}
        items: [{key: pg_hba.conf, path: pg_hba.conf}]
    {{- end }}
    {{- if $passwords }}
    - name: passwords
      projected:
        defaultMode: 288
        sources:
          {{- if $follows }}
          - secret:
              name: {{ include "quantadb.secretName" $ | quote }}
              items: [{key: password, path: {{ quote $.Values.auth.username }}}]
          {{- end }}
          {{- if $owner }}
          - secret:
              name: {{ $.Values.app.existingSecret | default (print $name "-app") | quote }}
              items: [{key: password, path: {{ quote $owner }}}]
              {{- if include "quantadb.appPasswordLost" $ }}
              optional: true
              {{- end }}
          {{- end }}
          {{- range $.Values.roles }}
          {{- if .passwordSecret }}
          - secret:
              name: {{ quote .passwordSecret }}
              items: [{key: password, path: {{ quote .name }}}]
          {{- end }}
          {{- end }}
    {{- end }}
    {{- with $tls }}
    - name: tls
      secret: {secretName: {{ quote . }}, defaultMode: 288}
    {{- end }}
    {{- if $scripts }}
    - name: initdb
      projected:
        sources:
          {{- if $.Values.initdb.scripts }}
          - configMap: {name: {{ print $name "-initdb" | include "quantadb.word" }}}
          {{- end }}
          {{- with $.Values.initdb.existingConfigMap }}
          - configMap: {name: {{ quote . }}}
          {{- end }}
    {{- end }}
    {{- if and $backup $.Values.backup.existingSecret }}
    - name: quantadb-backup-keys
      secret: {secretName: {{ quote $.Values.backup.existingSecret }}, defaultMode: 288}
    {{- end }}
    {{- if and $backup $.Values.backup.caConfigMap }}
    - name: backup-ca
      configMap: {name: {{ quote $.Values.backup.caConfigMap }}}
    {{- end }}
    {{- with $extra.extraVolumes }}{{ include "quantadb.yaml" . | nindent 4 }}{{ end }}
{{- end }}

{{/* Takes a list of the user's containers.  Those without a security context get one that is "restricted". */}}
{{- define "quantadb.extraContainers" -}}
{{- range . }}
{{- $security := .securityContext | default (dict "allowPrivilegeEscalation" false "capabilities" (dict "drop" (list "ALL"))) }}
- {{ set (deepCopy .) "securityContext" $security | include "quantadb.json" }}
{{- end }}
{{- end }}

{{/* Takes a list of the context and the component. */}}
{{- define "quantadb.environment" -}}
{{- $ := first . -}}
{{- $component := last . -}}
{{- /* PGDATA is the same for every major version, so the wrong image fails instead of finding no data. */ -}}
{{- /* The router has no Unix-domain socket, so "psql -p 9432" needs the second entry of PGHOST. */ -}}
{{- $env := dict
  "PGDATA" "/var/lib/postgresql/data/pgdata"
  "POSTGRES_USER" $.Values.auth.username
  "PGHOST" "/tmp,localhost"
  "PGUSER" $.Values.auth.username
  "PGDATABASE" "postgres"
  "POSTGRES_PASSWORD_FILE" "/etc/quantadb/secrets/password"
  "QUANTADB_SECRET_FILE" "/etc/quantadb/secrets/cluster-secret"
  "QUANTADB_CLUSTER_NAME" (include "quantadb.clusterName" $) -}}
{{- if eq $component "router" -}}
  {{- $_ := set $env "QUANTADB_JOIN_AS" "router" -}}
{{- else if eq $component "server" -}}
  {{- $env = merge $env (dict "POSTGRES_DB" $.Values.auth.database "POSTGRES_INITDB_ARGS" $.Values.initdb.args) -}}
  {{- with include "quantadb.appOwner" $ -}}
    {{- $env = merge $env (dict "QUANTADB_APP_DATABASE" $.Values.app.database "QUANTADB_APP_OWNER" .) -}}
  {{- end -}}
  {{- if include "quantadb.declaresAccounts" $ -}}
    {{- $_ := set $env "QUANTADB_ACCOUNTS_FILE" "/etc/quantadb/conf.d/accounts.json" -}}
  {{- end -}}
  {{- if or (include "quantadb.appOwner" $) (include "quantadb.followsSecret" $) (include "quantadb.hasRolePasswords" $) -}}
    {{- $_ := set $env "QUANTADB_PASSWORD_DIR" "/etc/quantadb/passwords" -}}
  {{- end -}}
  {{- if include "quantadb.separatesWal" $ -}}
    {{- $_ := set $env "POSTGRES_INITDB_WALDIR" "/var/lib/postgresql/wal/pg_wal" -}}
  {{- end -}}
  {{- if $.Values.backup.enabled -}}
    {{- $env = merge $env (dict
      "QUANTADB_BACKUP" "on"
      "QUANTADB_BACKUP_PATH" ($.Values.backup.path | default (print "/" $.Release.Namespace))
      "QUANTADB_BACKUP_INTERVAL" $.Values.backup.interval
      "QUANTADB_BACKUP_TIME" $.Values.backup.time
      "QUANTADB_VERIFY_INTERVAL" $.Values.backup.verifyInterval
      "QUANTADB_SEED" (eq (toString $.Values.backup.seed) "backup" | ternary "backup" "")
      "QUANTADB_RESTORE_SUBSCRIPTIONS" (eq (toString $.Values.restore.subscriptions) "keep" | ternary "keep" "")
      "QUANTADB_RESTORE_FROM" $.Values.restore.from
      "QUANTADB_RESTORE_TIME" $.Values.restore.time) -}}
    {{- if $.Values.backup.caConfigMap -}}
      {{- $_ := set $env "PGBACKREST_REPO1_STORAGE_CA_FILE" "/etc/quantadb/backup-ca/ca.crt" -}}
    {{- end -}}
    {{- range $option, $value := $.Values.backup.repository -}}
      {{- /* YAML reads pgBackRest's "y" and "n" as Booleans. */ -}}
      {{- $text := kindIs "bool" $value | ternary (empty $value | ternary "n" "y") (include "quantadb.text" $value) -}}
      {{- $_ := set $env (print "PGBACKREST_REPO1_" ($option | upper | replace "-" "_")) $text -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
- name: QUANTADB_ADVERTISE_HOST
  valueFrom:
    fieldRef: {fieldPath: {{ and (eq $component "router") (include "quantadb.sleeps" $ | empty) | ternary "status.podIP" "metadata.name" }}}
{{- range $variable, $value := $env }}
{{- if $value }}
- {name: {{ include "quantadb.word" $variable }}, value: {{ quote $value }}}
{{- end }}
{{- end }}
{{- with $.Values.extraEnv }}
{{ include "quantadb.yaml" . }}
{{- end }}
{{- end }}

{{/* Takes a list of the context, the component and its values.  Routers avoid only each other. */}}
{{- define "quantadb.placement" -}}
{{- $ := first . -}}
{{- $router := eq (index . 1) "router" -}}
{{- $own := last . -}}
{{- $peers := include "quantadb.statefulPods" $ | fromYaml -}}
{{- if $router -}}
  {{- $peers = dict "matchLabels" (set $peers.matchLabels "app.kubernetes.io/component" "router") -}}
{{- end -}}
{{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $peers -}}
topologySpreadConstraints:
  - topologyKey: topology.kubernetes.io/zone
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector: {{ include "quantadb.json" $peers }}
affinity:
  podAntiAffinity:
    {{- if and (eq $.Values.podAntiAffinity "required") (not $router) }}
    requiredDuringSchedulingIgnoredDuringExecution: [{{ include "quantadb.json" $term }}]
    {{- else }}
    preferredDuringSchedulingIgnoredDuringExecution: [{weight: 100, podAffinityTerm: {{ include "quantadb.json" $term }}}]
    {{- end }}
  {{- with $own.nodeAffinity }}
  nodeAffinity: {{ include "quantadb.json" . }}
  {{- end }}
{{- with $own.nodeSelector }}
nodeSelector: {{ include "quantadb.json" . }}
{{- end }}
{{- with $own.tolerations }}
tolerations: {{ include "quantadb.json" . }}
{{- end }}
{{- end }}
