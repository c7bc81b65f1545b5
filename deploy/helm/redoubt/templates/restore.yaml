{{- if include "redoubt.restoring" . }}
{{- /* The command replays one shard at a time in its own memory, so it needs as much as a node. */}}
{{- $context := set (pick . "Values" "Release" "Chart") "Resources" .Values.resources }}
{{- $args := list $context "restore" (print "--archive=" .Values.restore.url) }}
{{- with .Values.restore.toTime }}{{ $args = append $args (print "--to-time=" .) }}{{ end }}
{{- $args = concat $args (.Values.restore.args | default list) }}
# Waits for the new cluster and fills it. Without --yes, the command refuses a cluster that has data, as one has that
# was installed on the claims of an earlier release.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "redoubt.prefix" . }}-restore
  labels: {{- include "redoubt.jobLabels" . | nindent 4 }}
  annotations: {{- include "redoubt.hook" (list "post-install" 0) | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "redoubt.jobLabels" . | nindent 8 }}
    spec:
      {{- include "redoubt.jobPod" . | nindent 6 }}
        {{- with .Values.restore.secret }}
        - {name: restore, secret: {secretName: {{ . }}}}
        {{- end }}
      {{- with include "redoubt.archiveVolume" . }}{{ trimPrefix "\n" . | nindent 6 }}{{ end }}
      {{- with include "redoubt.archiveAccount" . }}{{ trimPrefix "\n" . | nindent 6 }}{{ end }}
      initContainers:
        {{- if gt (include "redoubt.shards" . | int) 1 }}
        {{- include "redoubt.addShard" . | nindent 8 }}
        {{- if ne .Values.rebalance "none" }}{{ include "redoubt.rebalance" . | nindent 8 }}{{ end }}
        {{- end }}
        {{- include "redoubt.check" (set (pick . "Values" "Release" "Chart") "Patience" "30m") | nindent 8 }}
      containers:
        - name: restore
          {{- include "redoubt.cli" $args | nindent 10 }}
            {{- if .Values.restore.secret }}
            - {name: restore, mountPath: /restore, readOnly: true}
            {{- end }}
          {{- with include "redoubt.archiveMount" . }}{{ trimPrefix "\n" . | nindent 10 }}{{ end }}
---
# Takes the place of the Service in services.yaml, which selects no pod during this install.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "redoubt.name" . }}
  labels: {{- include "redoubt.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-weight: "1"
    meta.helm.sh/release-name: {{ .Release.Name }}
    meta.helm.sh/release-namespace: {{ .Release.Namespace }}
spec:
  selector: {{- include "redoubt.selector" . | nindent 4 }}
  {{- include "redoubt.clientPorts" . | nindent 2 }}
{{- end }}
