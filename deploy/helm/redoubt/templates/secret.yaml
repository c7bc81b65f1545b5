{{- if not .Values.existingSecret }}
{{- $live := (lookup "v1" "Secret" .Release.Namespace (include "redoubt.name" .)).data | default dict }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "redoubt.name" . }}
  labels: {{- include "redoubt.labels" . | nindent 4 }}
type: Opaque
data:
  {{- range $key, $given := dict "password" .Values.password "node-secret" .Values.nodeSecret }}
  {{- if $given }}
  {{ $key }}: {{ toString $given | b64enc | quote }}
  {{- else }}
  {{ $key }}: {{ get $live $key | default (randAlphaNum 40 | b64enc) | quote }}
  {{- end }}
  {{- end }}
{{- end }}
