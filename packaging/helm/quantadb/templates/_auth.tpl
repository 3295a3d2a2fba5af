{{/* The superuser's password, and the secret with which pods join. */}}
{{- define "quantadb.authSecret" }}
{{- $copy := .quantadbCopy }}
{{- if not .Values.auth.existingSecret }}
{{- $follows := include "quantadb.followsSecret" . }}
{{- $data := dict }}
{{- range $key, $given := dict "password" .Values.auth.password "cluster-secret" .Values.auth.clusterSecret }}
  {{- $kept := include "quantadb.keptValue" (list $ "" $key) }}
  {{- $value := $given | b64enc | default $kept }}
  {{- if and (eq $key "password") (not $follows) $kept (ne $value $kept) }}
    {{- /* If only the copy is left, the given password can be the newer one. */}}
    {{- if and (lookup "v1" "Secret" $.Release.Namespace (include "quantadb.name" $)) (include "quantadb.hasVolumes" $) }}
      {{- fail "auth.password differs from the Secret, and would not change the password in the database: set auth.followSecret=true, or change it there and in the Secret first" }}
    {{- end }}
  {{- end }}
  {{- if not $value }}
    {{- if and (eq $key "password") (not $follows) (or $.Values.restore.from $.Values.restore.time) }}
      {{- fail "a restored cluster has the password of its backup, so a generated one would not work: set auth.password or auth.existingSecret" }}
    {{- end }}
    {{- if and (eq $key "password") (not $follows) (include "quantadb.hasVolumes" $) }}
      {{- fail "the Secret is missing, and a generated password would not be that of the database: set auth.password or auth.followSecret=true" }}
    {{- end }}
    {{- /* Without a connection, each rendering would generate another value. */}}
    {{- if not (include "quantadb.connected" $) }}
      {{- fail "cannot generate secrets without a connection to Kubernetes: set auth.existingSecret, or auth.password and auth.clusterSecret" }}
    {{- end }}
    {{- $value = randAlphaNum 32 | b64enc }}
  {{- end }}
  {{- $_ := set $data $key $value }}
  {{- $_ := set $copy (include "quantadb.copyKey" (list $ "" $key)) $value }}
{{- end }}
---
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
{{- end }}
