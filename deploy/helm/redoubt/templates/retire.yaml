{{- /*
Removes the shards beyond .Values.shards. A Job moves their keys away. Only if it succeeds does Helm go on to the hooks
that delete the shards' objects. So an upgrade without hooks deletes nothing.
*/ -}}
{{- $namespace := .Release.Namespace }}
{{- $surplus := dict }}{{/* the names of the StatefulSets by their component label */}}
{{- $running := list }}{{/* the names of those that have a node that runs */}}
{{- range (lookup "apps/v1" "StatefulSet" $namespace "").items }}
  {{- $labels := .metadata.labels | default dict }}
  {{- $component := get $labels "app.kubernetes.io/component" }}
  {{- if and (eq (get $labels "app.kubernetes.io/name") "redoubt-shard") (eq (get $labels "app.kubernetes.io/instance") (include "redoubt.instance" $)) }}
    {{- if gt (trimPrefix "shard" $component | int) (include "redoubt.shards" $ | int) }}
      {{- $_ := set $surplus $component .metadata.name }}
      {{- $name := .metadata.name }}
      {{- range until (int .spec.replicas) }}
        {{- range dig "status" "containerStatuses" list (lookup "v1" "Pod" $namespace (printf "%s-%d" $name .)) }}
          {{- if hasKey (.state | default dict) "running" }}{{ $running = append $running $name | uniq }}{{ end }}
        {{- end }}
      {{- end }}
      {{- if not (has $name $running) }}{{ include "redoubt.checkKeepsClaims" . }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if $surplus }}
{{- $names := values $surplus | sortAlpha | reverse }}
{{- if .Release.IsInstall }}
  {{- fail (printf "the StatefulSet %s of an earlier release exists and may own slots. Install with as many shards as that had, and then lower the number" (first $names)) }}
{{- end }}
{{- range (lookup "batch/v1" "Job" $namespace "").items }}
  {{- $ended := false }}
  {{- range dig "status" "conditions" list . }}{{ $ended = or $ended (has .type (list "Complete" "Failed")) }}{{ end }}
  {{- if and (not $ended) (regexMatch (printf "^%s-shards-[0-9a-f]{8}$" (include "redoubt.prefix" $)) .metadata.name) }}
    {{- fail (printf "the Job %s may still move slots to the shards that are to be removed. Wait for it, or delete it" .metadata.name) }}
  {{- end }}
{{- end }}

{{- $args := list "cluster" "retire-shards" "--yes" "--patience=2m" }}
{{- if .Values.loseEvictedKeys }}{{ $args = append $args "--lose-evicted-keys" }}{{ end }}
{{- range $names }}
  {{- $args = append $args (printf "%s-nodes.%s.svc.%s" . $namespace $.Values.clusterDomain) }}
{{- end }}
{{- $steps := list (dict "name" "retire-shards" "args" $args) }}
apiVersion: batch/v1
kind: Job
{{ include "redoubt.jobMetadata" (list . "retire" (include "redoubt.hook" (list "pre-upgrade" 1))) }}
spec:
  backoffLimit: 0
  template: {{- include "redoubt.jobPod" (dict "context" . "steps" $steps "beforeUpgrade" true) | nindent 4 }}

{{- range $names }}
  {{- include "redoubt.deletedStatefulSet" (list 2 .) }}
  {{- range list . (print . "-nodes") }}
    {{- include "redoubt.deleted" (list 3 "v1" "Service" .) }}
spec: {clusterIP: None}
  {{- end }}
  {{- include "redoubt.deleted" (list 3 "v1" "ConfigMap" .) }}
  {{- include "redoubt.deleted" (list 3 "policy/v1" "PodDisruptionBudget" .) }}
  {{- if lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace . }}
    {{- include "redoubt.deleted" (list 3 "networking.k8s.io/v1" "NetworkPolicy" .) }}
spec: {podSelector: {matchLabels: {redoubt/deleted: {{ . }}}}}
  {{- end }}
{{- end }}
{{- /*
The Job has seen that the volumes hold no keys, and a removed shard's cannot serve a new one. But it lets a shard pass
that is no member and does not answer, so the claims of one that does not run stay.
*/}}
{{- range $claim := (lookup "v1" "PersistentVolumeClaim" $namespace "").items }}
  {{- range $running }}
    {{- if regexMatch (printf "^data-%s-[0-9]+$" .) $claim.metadata.name }}
      {{- include "redoubt.deletedClaim" (list 3 $claim) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
