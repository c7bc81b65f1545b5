{{- /* No shard's selector matches these labels. */ -}}
{{- define "redoubt.jobLabels" -}}
app.kubernetes.io/name: redoubt-job
app.kubernetes.io/instance: {{ include "redoubt.instance" . | quote }}
{{- end }}

{{- /* The metadata of a job, given the context, the end of its name and its annotations in YAML. */ -}}
{{- define "redoubt.jobMetadata" -}}
{{- $context := first . }}{{ $name := printf "%s-%s" (include "redoubt.prefix" $context) (index . 1) }}
{{- include "redoubt.metadata" (dict "context" $context "name" $name "own" (include "redoubt.jobLabels" $context) "annotations" (last . | fromYaml)) }}
{{- end }}

{{- /*
Ends the name of a hook, given the context and its pod. A pod is immutable. Helm deletes a hook before it creates it
again, but kubectl does not, so there the name changes with the pod.
*/ -}}
{{- define "redoubt.hookSuffix" -}}
{{ if not (include "redoubt.connected" (first .)) }}-{{ last . | sha256sum | trunc 8 }}{{ end }}
{{- end }}

{{- /* The annotations of a hook, given its events and weight. Helm prints the log of one that fails. */ -}}
{{- define "redoubt.hook" -}}
helm.sh/hook: {{ first . }}
helm.sh/hook-weight: "{{ last . }}"
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
helm.sh/hook-output-log-policy: hook-failed
{{- end }}

{{- /*
Begins a hook that deletes an object before an upgrade, given the weight, the API version, the kind and the name. Helm
deletes an object that is in a hook's way, and then the hook. So no pod needs the right to delete anything.
*/ -}}
{{- define "redoubt.deleted" }}
---
apiVersion: {{ index . 1 }}
kind: {{ index . 2 }}
metadata:
  name: {{ last . }}
  annotations: {{- include "redoubt.hook" (list "pre-upgrade" (first .)) | nindent 4 }}
{{- end }}

{{- /* Deletes a StatefulSet with its pods, given the weight and the name. Its claims stay. */ -}}
{{- define "redoubt.deletedStatefulSet" }}
{{- include "redoubt.deleted" (list (first .) "apps/v1" "StatefulSet" (last .)) }}
spec:
  replicas: 0
  selector: {matchLabels: {redoubt/deleted: {{ last . }}}}
  template:
    metadata: {labels: {redoubt/deleted: {{ last . }}}}
    spec:
      securityContext: {runAsNonRoot: true, seccompProfile: {type: RuntimeDefault}}
      containers: [{name: none, image: none, securityContext: {allowPrivilegeEscalation: false, capabilities: {drop: [ALL]}}}]
{{- end }}

{{- /*
Deletes a claim, given the weight and the claim. Helm 4 does not always wait until a claim's pod has let go of it, so the
hook has the claim's own spec, which it can apply in either case.
*/ -}}
{{- define "redoubt.deletedClaim" }}
{{- include "redoubt.deleted" (list (first .) "v1" "PersistentVolumeClaim" (last .).metadata.name) }}
spec: {{ toJson (last .).spec }}
{{- end }}

{{- /*
A job's resources. One that holds a shard's data ("node") needs as much as a node. The others need little, but a quota
admits no pod without the limits that it counts, so they have the same kinds of limits as the nodes. One that holds
single values ("value") gets the nodes' amounts, since a value can be large.
*/ -}}
{{- define "redoubt.jobResources" -}}
{{- $node := include "redoubt.resources" .context | fromYaml }}
{{- if eq (.holds | default "") "node" }}
  {{- toYaml $node }}
{{- else if (.context.Values.jobs).resources }}
  {{- toYaml .context.Values.jobs.resources }}
{{- else -}}
requests: {cpu: 50m, memory: 64Mi}
  {{- with include "redoubt.overlay" (list (pick ($node.limits | default dict) "cpu" "memory")) | fromYaml }}
limits:
    {{- range $kind, $amount := . }}
  {{ $kind }}: {{ $.holds | empty | ternary (get (dict "cpu" "500m" "memory" "256Mi") $kind) $amount | toJson }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- /*
A job's pod, given a map:
  context        the chart's
  steps          the containers in the order in which they run, each a map with a "name" and "args"
  addr           where the CLI connects, if not to the first shard's nodes; "none" for a step that is no client
  mayLackLogin   lets the pod run without its Secret, as a hook must that Argo CD runs before an installation
  holds          see redoubt.jobResources
  annotations    of the pod
  archive, beforeUpgrade, volumes    see redoubt.podSpec
*/ -}}
{{- define "redoubt.jobPod" -}}
{{- $context := .context }}{{ $jobs := $context.Values.jobs | default dict }}
{{- $values := omit $context.Values "jobs" }}
{{- /* The nodes' anti-affinity could leave a job no host. */}}
{{- $_ := set $values "affinity" (omit ($values.affinity | default dict) "podAntiAffinity") }}
{{- range $key, $value := omit $jobs "resources" }}
  {{- if has $key (list "podLabels" "podAnnotations") }}{{ $value = include "redoubt.strings" (list (get $values $key | default dict) $value) | fromYaml }}{{ end }}
  {{- $_ = set $values $key $value }}
{{- end }}
{{- $job := dict "Values" $values "Release" $context.Release "Chart" $context.Chart "Archive" .archive "BeforeUpgrade" .beforeUpgrade "Volumes" .volumes }}

{{- $login := list }}
{{- if ne (.addr | default "") "none" }}
  {{- $login = list (print "--addr=" (.addr | default (print (include "redoubt.nodes" $context) ":6379"))) }}
  {{- with $jobs.user }}{{ $login = append $login (print "--user=" .) }}{{ end }}
  {{- if $values.tls.secret }}{{ $login = concat $login (list "--tls" "--cacert=/tls/ca.crt" "--cert=/tls/tls.crt" "--key=/tls/tls.key") }}{{ end }}
  {{- $secret := dict "name" ($jobs.passwordSecret | default (include "redoubt.secret" $context)) "items" (list (dict "key" "password" "path" "password")) }}
  {{- if .mayLackLogin }}
    {{- $key := dict "name" $secret.name "key" "password" "optional" true }}
    {{- $_ = set $job "Env" (list (dict "name" "REDOUBT_PASSWORD" "valueFrom" (dict "secretKeyRef" $key))) }}
  {{- else }}
    {{- $volume := dict "name" "redoubt-login" "mountPath" "/redoubt-login" "readOnly" true "projected" (dict "sources" (list (dict "secret" $secret))) }}
    {{- $_ = set $job "Volumes" (append (.volumes | default list) $volume) }}
    {{- /* The nodes keep the final line break of the default user's password. Other users get theirs by ACL SETUSER. */}}
    {{- $keep := eq ($jobs.user | default "default" | toString) "default" | ternary "yes" "no" }}
    {{- $_ = set $job "Env" (list (dict "name" "REDOUBT_PASSWORD_FILE" "value" "/redoubt-login/password") (dict "name" "REDOUBT_PASSWORD_KEEP_NEWLINE" "value" $keep)) }}
  {{- end }}
{{- end }}
{{- include "redoubt.podMetadata" (list $job (include "redoubt.jobLabels" $context) .annotations) }}
spec:
  restartPolicy: Never
  {{- include "redoubt.podSpec" $job | nindent 2 }}
  {{- with include "redoubt.overlay" (list $values.affinity) | fromYaml }}
  affinity: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- range $i, $step := .steps }}
  {{- if eq (add1 $i) (len $.steps) }}
  containers:
  {{- else if eq $i 0 }}
  initContainers:
  {{- end }}
    - name: {{ $step.name }}
      {{- include "redoubt.container" $job | nindent 6 }}
      args: {{- concat $step.args $login | toYaml | nindent 8 }}
      resources: {{- include "redoubt.jobResources" $ | nindent 8 }}
  {{- end }}
{{- end }}

{{- /* The steps that join the shards and spread the slots. */ -}}
{{- define "redoubt.shardSteps" -}}
{{- if gt (include "redoubt.shards" . | int) 1 }}
- name: add-shard
  args:
    - cluster
    - add-shard
    - --yes
    {{- if .Values.protectClients }}
    - --protect-clients
    {{- end }}
    {{- range untilStep 2 (int (add1 .Values.shards)) 1 }}
    - {{ include "redoubt.nodes" (set (pick $ "Values" "Release") "Shard" .) }}:6379
    {{- end }}
{{- if ne (.Values.rebalance | default "") "none" }}
- name: rebalance
  args: [cluster, rebalance, --yes, --by={{ .Values.rebalance | default "slots" }}{{ if .Values.loseEvictedKeys }}, --lose-evicted-keys{{ end }}]
{{- end }}
{{- else }}[]{{ end }}
{{- end }}
