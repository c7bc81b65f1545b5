{{- /*
Refuses an upgrade that would take the majority away. The pods would delay their stop as well, but only for stopTimeout,
and without a word to the person who runs Helm.
*/ -}}
{{- define "redoubt.checkPods" -}}
{{- $name := include "redoubt.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $replicas := dig "spec" "replicas" 0 $live | int }}
{{- $nodes := int .Values.nodes }}{{ $shrinks := and (lt 0 $nodes) (lt $nodes $replicas) }}
{{- /* The controller replaces the highest pod first and waits for it, so only a gap below a ready pod matters. */}}
{{- $ready := 0 }}{{ $readyKept := 0 }}{{ $down := list }}{{ $gaps := list }}
{{- range until $replicas }}
  {{- $podName := printf "%s-%d" $name . }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
  {{- $up := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- $up = or $up (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) }}
  {{- end }}
  {{- if $up }}{{ $ready = add1 $ready }}{{ $gaps = $down }}{{ else }}{{ $down = append $down $podName }}{{ end }}
  {{- if lt . $nodes }}{{ $readyKept = $ready }}{{ end }}
  {{- if and $pod $shrinks }}
    {{- if not (has "--config-dir=/settings" (first $pod.spec.containers).args) }}
      {{- fail (printf "%s is from a chart that cannot scale down safely. Upgrade with nodes=%d first, and lower it once all pods are replaced" $podName $replicas) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and $shrinks (le $readyKept (div $nodes 2)) }}
  {{- fail (printf "with nodes=%d, %s would have no majority because these pods are not ready: %s" $nodes $name (join ", " $down)) }}
{{- end }}
{{- $restarts := ne (dig "metadata" "annotations" "checksum/pod" "" $live) (include "redoubt.pod" . | sha256sum) }}
{{- $quorum := div $replicas 2 | add1 }}
{{- if and $restarts $gaps (ge $ready $quorum) (le (sub $replicas (len $gaps)) $quorum) }}
  {{- fail (printf "this upgrade restarts the pods of %s, and would take the majority away because these are not ready: %s. Wait for them, or see force in values.yaml" $name (join ", " $gaps)) }}
{{- end }}
{{- end }}

{{- define "redoubt.statefulset" -}}
{{- if not .Values.force }}{{ include "redoubt.checkPods" . }}{{ end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ include "redoubt.name" . }}
  labels: {{- include "redoubt.labels" . | nindent 4 }}
  annotations:
    checksum/pod: {{ include "redoubt.pod" . | sha256sum }}
  {{- include "redoubt.keepAnnotations" . }}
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
        {{- with .Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources:
          requests:
            storage: {{ .Values.storage.size }}
{{- end }}
{{- include "redoubt.eachShard" (list . "redoubt.statefulset") }}
