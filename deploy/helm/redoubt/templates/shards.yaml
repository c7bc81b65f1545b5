{{- define "redoubt.shardsPod" -}}
metadata:
  labels: {{- include "redoubt.jobLabels" . | nindent 4 }}
spec:
  {{- include "redoubt.jobPod" . | nindent 2 }}
  {{- if eq (.Values.rebalance | default "") "none" }}
  containers: {{- include "redoubt.addShard" . | nindent 4 }}
  {{- else }}
  initContainers: {{- include "redoubt.addShard" . | nindent 4 }}
  containers: {{- include "redoubt.rebalance" . | nindent 4 }}
  {{- end }}
{{- end }}

{{- if and (gt (include "redoubt.shards" . | int) 1) (not (include "redoubt.restoring" .)) }}
{{- $pod := include "redoubt.shardsPod" . }}
# Joins the shards and spreads the slots. It is not a hook, because moving data can outlast Helm's timeout. A Job's pod
# is immutable, so the name changes with it.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "redoubt.prefix" . }}-shards-{{ sha256sum $pod | trunc 8 }}
  labels: {{- include "redoubt.jobLabels" . | nindent 4 }}
spec:
  # Both commands continue where they were interrupted.
  backoffLimit: 10
  template: {{- $pod | nindent 4 }}
{{- end }}
