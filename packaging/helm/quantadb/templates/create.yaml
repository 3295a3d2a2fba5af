{{- /*
The permission is a file on the first voter's volume, so it is lost with the data.  This Job puts it there, and
then stays as the record that it has done so.  As a hook, it would wait for the pods while Helm waits for it.
*/}}
{{- with include "quantadb.createJob" . }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "quantadb.metadata" (list $ (trimPrefix (include "quantadb.name" $) .)) | nindent 2 }}
spec:
  template:
    metadata:
      labels:
        {{- include "quantadb.createLabels" $ | nindent 8 }}
        {{- with $.Values.podLabels }}{{ include "quantadb.yaml" . | nindent 8 }}{{ end }}
      {{- with $.Values.podAnnotations }}
      annotations: {{ include "quantadb.json" . }}
      {{- end }}
    spec:
      restartPolicy: OnFailure
      terminationGracePeriodSeconds: 1
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{ include "quantadb.json" $.Values.podSecurityContext }}
      {{- range $key, $value := pick $.Values "serviceAccountName" "priorityClassName" "nodeSelector" "tolerations" }}
      {{- if $value }}
      {{ $key }}: {{ include "quantadb.json" $value }}
      {{- end }}
      {{- end }}
      {{- with $.Values.nodeAffinity }}
      affinity: {nodeAffinity: {{ include "quantadb.json" . }}}
      {{- end }}
      {{- with $.Values.image.pullSecrets }}
      imagePullSecrets:
        {{- range . }}
        - name: {{ quote . }}
        {{- end }}
      {{- end }}
      containers:
        - name: create
          image: {{ include "quantadb.image" $ | quote }}
          imagePullPolicy: {{ quote $.Values.image.pullPolicy }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          resources:
            requests: {cpu: 100m, memory: 128Mi}
            limits: {cpu: 100m, memory: 128Mi}
          command:
            - bash
            - -c
            - |
              # A rollback to this revision creates the Job again.
              if [ -n "$EXPIRES" ] && [ "$EPOCHSECONDS" -gt "$EXPIRES" ]; then
                echo "the permission to create a cluster has expired"
                exit 0
              fi
              # A restored cluster needs no permission, and may have another password.
              until curl --silent --fail --noproxy '*' --max-time 3 "http://$VOTER:8432/readiness" ||
                timeout 20 quantadb-create-cluster "$VOTER"; do
                sleep 1
              done
          env:
            - {name: VOTER, value: {{ print (include "quantadb.name" $) "-0" | quote }}}
            {{- if include "quantadb.connected" $ }}
            - {name: EXPIRES, value: {{ $.quantadbExpires | default (now | dateModify "24h" | unixEpoch) | quote }}}
            {{- end }}
            - {name: POSTGRES_USER, value: {{ quote $.Values.auth.username }}}
            - {name: POSTGRES_PASSWORD_FILE, value: /etc/quantadb/secrets/password}
          volumeMounts:
            - {name: secrets, mountPath: /etc/quantadb/secrets, readOnly: true}
      volumes:
        - name: secrets
          secret:
            secretName: {{ include "quantadb.secretName" $ | quote }}
            defaultMode: 288 # 0440
            items: [{key: password, path: password}]
{{- end }}
