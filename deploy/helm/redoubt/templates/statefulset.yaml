{{- define "redoubt.statefulset" -}}
{{- if not (include "redoubt.forced" .) }}
  {{- include "redoubt.checkPods" . }}
  {{- if not (hasKey . "Shard") }}{{ include "redoubt.checkValues" . }}{{ end }}
{{- end }}
{{- $notes := dict "checksum/pod" (include "redoubt.pod" . | sha256sum) "redoubt/chart" .Chart.Name }}
{{- with .Values.force }}{{ $_ := set $notes "redoubt/force" . }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
{{ include "redoubt.metadata" (dict "context" . "annotations" $notes) }}
spec:
  serviceName: {{ include "redoubt.name" . }}-nodes
  replicas: {{ .Values.nodes }}
  # Start all pods at once, since none becomes ready without a majority. With this policy the controller deletes pods
  # without looking at the others or at the disruption budget, so each node delays its stop while it is needed.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "redoubt.selector" . | nindent 6 }}
  template: {{- include "redoubt.pod" . | nindent 4 }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with include "redoubt.storageClass" . }}
        storageClassName: {{ eq . "-" | ternary "" . | quote }}
        {{- end }}
        resources:
          requests:
            storage: {{ include "redoubt.text" .Values.storage.size | quote }}
{{- include "redoubt.replaceIfStuck" . }}
{{- end }}
{{- include "redoubt.eachShard" (list . "redoubt.statefulset") }}
