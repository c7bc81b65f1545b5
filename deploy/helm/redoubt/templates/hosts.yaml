{{- /*
A chart that is only rendered cannot see where the pods are, so it asks the scheduler. Each of these hooks must run beside
one pod that lacks the demand for a host of its own, and on a host with at most one pod of the shard. If pods share a
host, a hook stays pending, and Argo CD ends the sync before it has changed anything.

A hook's affinity also matches the hook itself. Kubernetes then lets it run anywhere if no other pod matches, as at an
installation or once the pods have the demand. The highest pod needs no hook, since any pair has a lower one.
*/ -}}
{{- define "redoubt.hostChecks" -}}
{{- $shard := include "redoubt.selector" . | fromYaml }}
{{- $component := get $shard "app.kubernetes.io/component" }}
{{- $host := "kubernetes.io/hostname" }}
{{- range $index := until (sub .Values.nodes 1 | max 0 | int) }}
{{- $labels := set (omit $shard "app.kubernetes.io/name") "apps.kubernetes.io/pod-index" (toString $index) }}
{{- $conditions := list (dict "key" "app.kubernetes.io/name" "operator" "In" "values" (list (get $shard "app.kubernetes.io/name") "redoubt-job")) }}
{{- $conditions = append $conditions (dict "key" "redoubt/own-host" "operator" "DoesNotExist") }}
{{- if not $component }}{{ $conditions = append $conditions (dict "key" "app.kubernetes.io/component" "operator" "DoesNotExist") }}{{ end }}
{{- $beside := dict "topologyKey" $host "labelSelector" (dict "matchLabels" $labels "matchExpressions" $conditions) }}

{{- /* The hook goes where the nodes go, and not where the other jobs do. */}}
{{- $affinity := pick ($.Values.affinity | default dict) "nodeAffinity" }}
{{- $_ := set $affinity "podAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $beside)) }}
{{- $jobs := set (omit ($.Values.jobs | default dict) "nodeSelector" "tolerations") "affinity" $affinity }}
{{- $context := set (pick $ "Release" "Chart") "Values" (set (omit $.Values "jobs") "jobs" $jobs) }}
{{- $step := dict "name" "check-host" "args" (list "version") }}
{{- $pod := include "redoubt.jobPod" (dict "context" $context "steps" (list $step) "addr" "none" "beforeUpgrade" true) | fromYaml }}
{{- $_ = set $pod.metadata "labels" (merge dict $labels $pod.metadata.labels) }}
{{- /* With fewer hosts than minDomains, maxSkew is simply the most pods that the host may have. */}}
{{- $alone := dict "topologyKey" $host "maxSkew" 1 "minDomains" 1000000 "whenUnsatisfiable" "DoNotSchedule" "labelSelector" (dict "matchLabels" $shard) }}
{{- $_ = set $pod.spec "topologySpreadConstraints" (list $alone) }}
{{- $name := printf "host-%v-%d%s" ($.Shard | default 1) $index (include "redoubt.hookSuffix" (list $ (toYaml $pod))) }}
---
apiVersion: batch/v1
kind: Job
{{ include "redoubt.jobMetadata" (list $context $name (include "redoubt.hook" (list "pre-upgrade" 0))) }}
# If this stays pending, the pod with the same last number shares its host. See "Hosts" in docs/operate/KUBERNETES.md.
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 300
  ttlSecondsAfterFinished: 86400
  template: {{- toYaml $pod | nindent 4 }}
{{- end }}
{{- end }}
{{- if and (include "redoubt.choosesHosts" .) (not (include "redoubt.connected" .)) }}
{{- include "redoubt.eachShard" (list . "redoubt.hostChecks") }}
{{- end }}
