{{- with (.Values.drill).schedule }}
{{- /* The command replays one shard at a time in its own memory, so it needs as much as a node. */}}
{{- $context := set (pick $ "Values" "Release" "Chart") "Resources" $.Values.resources }}
{{- $url := required "drill.schedule needs archive.url" ($.Values.archive).url }}
{{- if and $.Values.archive.recipient (not $.Values.drill.secret) }}
{{- fail "the archive is encrypted, so set drill.secret to a Secret that has the private key as archive.key" }}
{{- end }}
{{- $args := list $context "archive" "drill" $url }}
{{- if $.Values.drill.secret }}{{ $args = append $args "--identity=/drill/archive.key" }}{{ end }}
# Rehearses a restore, and leaves a note in the archive from which the nodes' metrics learn of it.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "redoubt.prefix" $ }}-drill
  labels: {{- include "redoubt.jobLabels" $ | nindent 4 }}
spec:
  schedule: {{ quote . }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 1
      template:
        metadata:
          labels: {{- include "redoubt.jobLabels" $ | nindent 12 }}
        spec:
          {{- include "redoubt.jobPod" $ | nindent 10 }}
            {{- with $.Values.drill.secret }}
            - {name: drill, secret: {secretName: {{ quote . }}}}
            {{- end }}
          {{- with include "redoubt.archiveVolume" $ }}{{ trimPrefix "\n" . | nindent 10 }}{{ end }}
          {{- with include "redoubt.archiveAccount" $ }}{{ trimPrefix "\n" . | nindent 10 }}{{ end }}
          containers:
            - name: drill
              {{- include "redoubt.cli" $args | nindent 14 }}
                {{- if $.Values.drill.secret }}
                - {name: drill, mountPath: /drill, readOnly: true}
                {{- end }}
              {{- with include "redoubt.archiveMount" $ }}{{ trimPrefix "\n" . | nindent 14 }}{{ end }}
{{- end }}
