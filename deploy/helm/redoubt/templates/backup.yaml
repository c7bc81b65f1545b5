{{- if (.Values.backup).schedule }}
{{- $step := dict "name" "backup" "args" (list "backup" "--require-leader" "-o" "/backups/$(POD_NAME).rdb") }}
{{- $volume := dict "name" "backups" "mountPath" "/backups" "persistentVolumeClaim" (dict "claimName" (required "set backup.claim" .Values.backup.claim)) }}
# One job saves all shards. Separate backups of each could miss a slot that moves between them.
apiVersion: batch/v1
kind: CronJob
{{ include "redoubt.jobMetadata" (list . "backup" "") }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template: {{- include "redoubt.jobPod" (dict "context" . "steps" (list $step) "holds" "value" "volumes" (list $volume)) | nindent 8 }}
{{- end }}
