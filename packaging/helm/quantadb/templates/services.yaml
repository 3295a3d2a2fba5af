{{- $name := include "quantadb.name" . }}
{{- range $suffix, $port := dict "" "router" "-ro" "router-ro" }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "quantadb.metadata" (list $ $suffix) | nindent 2 }}
  {{- with $.Values.service.annotations }}
  annotations:
    {{- include "quantadb.yaml" . | nindent 4 }}
  {{- end }}
spec:
  type: {{ quote $.Values.service.type }}
  sessionAffinity: {{ $.Values.service.sessionAffinity | default "None" | quote }}
  selector:
    {{- include "quantadb.selector" $ | nindent 4 }}
    app.kubernetes.io/component: {{ empty $.Values.router.replicas | ternary "server" "router" }}
  ports:
    - {name: postgres, port: {{ int $.Values.service.port }}, targetPort: {{ $port }}}
{{- end }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "quantadb.metadata" (list . "-pods") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "quantadb.selector" . | nindent 4 }}
  ports:
    - {name: postgres, port: 5432}
    - {name: http, port: 8432}
    - {name: router, port: 9432}

{{- /*
Each pod has a Service with the pod's name, by which the members know each other.  A name in the
headless Service exists only while its pod has an address, and name servers commonly cache its absence
for 30 s.  These names exist before the pods do, and their addresses never change.
*/}}
{{- $suffixes := ternary (list "-witness-0") list .Values.witness.enabled }}
{{- if include "quantadb.sleeps" . }}
  {{- $suffixes = append $suffixes "-router-0" }}
{{- end }}
{{- range until (max .Values.voters (include "quantadb.replicas" .) | int) }}
  {{- $suffixes = append $suffixes (printf "-%d" .) }}
{{- end }}
{{- range $suffixes }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "quantadb.metadata" (list $ .) | nindent 2 }}
spec:
  # A pod needs the others to become ready.
  publishNotReadyAddresses: true
  selector:
    {{- include "quantadb.selector" $ | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ print $name . | quote }}
  ports:
    {{- if not (has . (list "-witness-0" "-router-0")) }}
    - {name: postgres, port: 5432}
    {{- end }}
    - {name: replication, port: 6432}
    - {name: raft, port: 7432}
    - {name: http, port: 8432}
    - {name: router, port: 9432}
{{- end }}
