{{- if not .Values.auth.existingSecret }}
{{- $kept := lookup "v1" "Secret" .Release.Namespace (include "quantadb.name" .) | dig "data" dict }}
{{- $follows := include "quantadb.followsSecret" . }}
{{- $data := dict }}
{{- range $key, $given := dict "password" .Values.auth.password "cluster-secret" .Values.auth.clusterSecret }}
  {{- $value := $given | b64enc | default (get $kept $key) }}
  {{- if and (eq $key "password") (not $follows) (get $kept $key) (ne $value (get $kept $key)) }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-0" (include "quantadb.name" $)) }}
      {{- fail "auth.password differs from the Secret, and would not change the password in the database: set auth.followSecret=true, or change it there and in the Secret first" }}
    {{- end }}
  {{- end }}
  {{- if not $value }}
    {{- if and (eq $key "password") (not $follows) (or $.Values.restore.from $.Values.restore.time) }}
      {{- fail "a restored cluster has the password of its backup, so a generated one would not work: set auth.password or auth.existingSecret" }}
    {{- end }}
    {{- if and (eq $key "password") (not $follows) $.Release.IsUpgrade (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-0" (include "quantadb.name" $))) }}
      {{- fail "the Secret is missing, and a generated password would not be that of the database: set auth.password or auth.followSecret=true" }}
    {{- end }}
    {{- /* Without a connection, each rendering would generate another value. */}}
    {{- if not (include "quantadb.connected" $) }}
      {{- fail "cannot generate secrets without a connection to Kubernetes: set auth.existingSecret, or auth.password and auth.clusterSecret" }}
    {{- end }}
    {{- $value = randAlphaNum 32 | b64enc }}
  {{- end }}
  {{- $_ := set $data $key $value }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "quantadb.metadata" (list . "") | nindent 2 }}
  annotations:
    # The volumes outlive the release, and the password is stored in them.
    helm.sh/resource-policy: keep
type: Opaque
data:
  {{- include "quantadb.yaml" $data | nindent 2 }}
{{- end }}
