{{- /*
Removes the shards beyond .Values.shards. A Job moves their keys away. Only if it succeeds does Helm go on to the other
hooks, which have the names of the shards' objects: Helm deletes an object that is in a hook's way, and then the hook.
So no pod needs the right to delete anything, and an upgrade without hooks deletes nothing.
*/ -}}
{{- define "redoubt.deleted" -}}
{{- $kind := index . 1 }}
---
apiVersion: {{ first . }}
kind: {{ $kind }}
metadata:
  name: {{ last . }}
  {{- /* A claim is not deleted before its pod. */}}
  annotations: {{- include "redoubt.hook" (list "pre-upgrade" (eq $kind "StatefulSet" | ternary 2 3)) | nindent 4 }}
{{- end }}

{{- $namespace := .Release.Namespace }}
{{- $surplus := dict }}{{/* the names of the StatefulSets by their component label */}}
{{- range (lookup "apps/v1" "StatefulSet" $namespace "").items }}
  {{- $labels := .metadata.labels | default dict }}
  {{- $component := get $labels "app.kubernetes.io/component" }}
  {{- if and (eq (get $labels "app.kubernetes.io/name") "redoubt-shard") (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) }}
    {{- if gt (trimPrefix "shard" $component | int) (include "redoubt.shards" $ | int) }}
      {{- $_ := set $surplus $component .metadata.name }}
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

{{- $args := list . "cluster" "retire-shards" "--yes" "--patience=2m" }}
{{- range $names }}
  {{- $args = append $args (printf "%s-nodes.%s.svc.%s" . $namespace $.Values.clusterDomain) }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "redoubt.prefix" . }}-retire
  labels: {{- include "redoubt.jobLabels" . | nindent 4 }}
  annotations: {{- include "redoubt.hook" (list "pre-upgrade" 1) | nindent 4 }}
spec:
  backoffLimit: 0
  template:
    metadata:
      labels: {{- include "redoubt.jobLabels" . | nindent 8 }}
    spec:
      {{- include "redoubt.jobPod" . | nindent 6 }}
      containers:
        - name: retire-shards
          {{- include "redoubt.cli" $args | nindent 10 }}

{{- range $names }}
  {{- include "redoubt.deleted" (list "apps/v1" "StatefulSet" .) }}
spec:
  replicas: 0
  selector: {matchLabels: {redoubt/deleted: {{ . }}}}
  template:
    metadata: {labels: {redoubt/deleted: {{ . }}}}
    spec:
      {{- include "redoubt.jobPod" $ | replace "restartPolicy: Never\n" "" | nindent 6 }}
      containers:
        - name: none
          {{- include "redoubt.image" $ | nindent 10 }}
  {{- range list . (print . "-nodes") }}
    {{- include "redoubt.deleted" (list "v1" "Service" .) }}
spec: {clusterIP: None}
  {{- end }}
  {{- include "redoubt.deleted" (list "v1" "ConfigMap" .) }}
  {{- include "redoubt.deleted" (list "policy/v1" "PodDisruptionBudget" .) }}
  {{- if lookup "networking.k8s.io/v1" "NetworkPolicy" $namespace . }}
    {{- include "redoubt.deleted" (list "networking.k8s.io/v1" "NetworkPolicy" .) }}
spec: {podSelector: {matchLabels: {redoubt/deleted: {{ . }}}}}
  {{- end }}
{{- end }}
{{- /*
The volumes hold no keys by then, and a removed shard's cannot serve a new one. Helm 4 does not always wait until a
claim's pod has let go of it, so the hook has the claim's own spec, which it can apply in either case.
*/}}
{{- range $claim := (lookup "v1" "PersistentVolumeClaim" $namespace "").items }}
  {{- range $names }}
    {{- if regexMatch (printf "^data-%s-[0-9]+$" .) $claim.metadata.name }}
      {{- include "redoubt.deleted" (list "v1" "PersistentVolumeClaim" $claim.metadata.name) }}
spec: {{ toJson $claim.spec }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
