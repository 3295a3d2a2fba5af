{{- range $component := ternary (list "server" "witness") (list "server") .Values.witness.enabled }}
{{- $server := eq $component "server" }}
{{- $storage := ternary $.Values.storage $.Values.witness.storage $server }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "quantadb.metadata" (list $ (ternary "" "-witness" $server)) | nindent 2 }}
spec:
  serviceName: {{ include "quantadb.name" $ }}-pods
  # No pod becomes ready without a majority, so none may wait for another.
  podManagementPolicy: Parallel
  {{- if $server }}
  replicas: {{ include "quantadb.replicas" $ }}
  updateStrategy: {type: RollingUpdate}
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
    {{- include "quantadb.pod" (list $ $component) | nindent 4 }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ quote $storage.size }}}
{{- end }}
