{{- if not (and .Values.image.repository (or .Values.image.tag .Values.image.digest)) }}
  {{- fail "image.repository and image.tag are required: build the image with \"make operator-image\" and push it to your registry" }}
{{- end }}
{{- if and .Values.allNamespaces .Values.namespaces }}
  {{- fail "namespaces cannot be combined with allNamespaces" }}
{{- end }}
{{- if has .Release.Name .Values.allow.serviceAccounts }}
  {{- fail "allow.serviceAccounts cannot have the operator's own account" }}
{{- end -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ quote .Release.Name }}
  namespace: {{ quote .Release.Namespace }}
  labels:
    {{- include "operator.labels" . | nindent 4 }}
spec:
  # There is no leader election.  The clusters run, and fail over, while no operator does.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "operator.selector" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "operator.selector" . | nindent 8 }}
    spec:
      serviceAccountName: {{ quote .Release.Name }}
      enableServiceLinks: false
      {{- with .Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      securityContext: {{ toJson .Values.podSecurityContext }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      containers:
        - name: operator
          image: {{ include "operator.image" . | quote }}
          imagePullPolicy: {{ quote .Values.image.pullPolicy }}
          args:
            {{- if .Values.allNamespaces }}
            - --all-namespaces
            {{- else }}
            {{- range .Values.namespaces | default (list .Release.Namespace) }}
            - {{ print "--namespace=" . | quote }}
            {{- end }}
            {{- end }}
            {{- range .Values.allow.serviceAccounts }}
            - {{ print "--allow-service-account=" . | quote }}
            {{- end }}
            {{- range .Values.allow.volumeTypes }}
            - {{ print "--allow-volume-type=" . | quote }}
            {{- end }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources: {{ toJson .Values.resources }}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - {name: tmp, emptyDir: {}}
