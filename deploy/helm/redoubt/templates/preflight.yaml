{{- if not .Values.force }}
# Has the new image read the new settings before any pod gets either.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "redoubt.prefix" . }}-preflight
  labels: {{- include "redoubt.jobLabels" . | nindent 4 }}
  annotations: {{- include "redoubt.hook" (list "pre-upgrade" 0) | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "redoubt.jobLabels" . | nindent 8 }}
      annotations:
        redoubt.conf: {{ include "redoubt.conf" . | quote }}
    spec:
      {{- include "redoubt.jobPod" . | nindent 6 }}
        - name: conf
          downwardAPI:
            items: [{path: redoubt.conf, fieldRef: {fieldPath: "metadata.annotations['redoubt.conf']"}}]
      containers:
        - name: check-config
          {{- include "redoubt.image" . | nindent 10 }}
          args:
            {{- include "redoubt.serverArgs" . | nindent 12 }}
            - --check-config
          resources:
            requests: {cpu: 50m, memory: 64Mi}
          terminationMessagePolicy: FallbackToLogsOnError
          volumeMounts:
            - {name: conf, mountPath: /conf, readOnly: true}
            {{- if .Values.tls.secret }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
{{- end }}
