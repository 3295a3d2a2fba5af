{{- range $component := ternary (list "server" "witness") (list "server") .Values.witness.enabled }}
{{- $server := eq $component "server" }}
{{- $claims := dict "data" (ternary $.Values.storage $.Values.witness.storage $server) }}
{{- if and $server (include "quantadb.separatesWal" $) }}
  {{- $_ := set $claims "wal" $.Values.walStorage }}
{{- end }}
{{- $suffix := ternary "" "-witness" $server }}
{{- $pod := include "quantadb.pod" (list $ $component) }}
{{- $stuck := include "quantadb.stuck" (list $ (print (include "quantadb.name" $) $suffix) (sha256sum $pod)) }}
{{- /*
The hook is a copy without pods.  To make room for it, Helm deletes the installed StatefulSet with its pods,
but not their volumes.  The upgrade then creates the StatefulSet again.
*/}}
{{- range $hook := ternary (list false) (list true false) (empty $stuck) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "quantadb.metadata" (list $ $suffix) | nindent 2 }}
  annotations:
    {{- if $hook }}
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded,hook-failed
    {{- else }}
    checksum/pod: {{ sha256sum $pod | quote }}
    {{- end }}
spec:
  serviceName: {{ print (include "quantadb.name" $) "-pods" | quote }}
  # No pod becomes ready without a majority, so none may wait for another.
  podManagementPolicy: Parallel
  {{- if $hook }}
  replicas: 0
  {{- else if $server }}
  replicas: {{ include "quantadb.replicas" $ }}
  updateStrategy: {type: {{ $.Values.updateStrategy | default "RollingUpdate" | quote }}}
  {{- else }}
  replicas: {{ include "quantadb.running" $ | empty | ternary 0 1 }}
  # Rolling updates ignore the disruption budget.  Two at once would stop two of three voters.
  updateStrategy: {type: OnDelete}
  {{- end }}
  selector:
    matchLabels:
      {{- include "quantadb.selector" $ | nindent 6 }}
      app.kubernetes.io/component: {{ $component }}
  template:
    {{- $pod | nindent 4 }}
  volumeClaimTemplates:
    {{- range $claim, $storage := $claims }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $claim }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $storage.size }}}
    {{- end }}
{{- end }}
{{- end }}
