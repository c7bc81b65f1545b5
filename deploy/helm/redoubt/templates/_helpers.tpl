{{- /*
Three rules hold for all templates (docs/adr/0054):
- "helm upgrade --reuse-values" omits the defaults of values that a release predates, so any value may be absent.
- "helm template" and Argo CD cannot look at the cluster, so lookup may find nothing, and hooks may be applied like any
  other object.
- Helm reads stored numbers back as floats, so a value that may be a number is printed with redoubt.text.
*/ -}}

{{- /*
Renders a template for each shard. From the second shard on, the context has the shard's number as .Shard. The first
shard's objects do not depend on the number of shards, so adding one restarts no pod.
*/ -}}
{{- define "redoubt.eachShard" -}}
{{- $root := first . }}{{ $template := last . }}
{{- include $template $root }}
{{- range untilStep 2 (int (add1 $root.Values.shards)) 1 }}
---
{{ include $template (set (pick $root "Values" "Release" "Chart") "Shard" .) }}
{{- end }}
{{- end }}

{{- define "redoubt.shards" -}}
{{ .Values.shards | default 1 | int }}
{{- end }}

{{- /* Prints a value as it was typed, where toString would make 8.4629173e+07 of 84629173. Null prints nothing. */ -}}
{{- define "redoubt.text" -}}
{{- if and (kindIs "float64" .) (eq (floor .) .) }}
  {{- if ge (maxf . (mulf . -1)) 9007199254740992.0 }}
    {{- fail "a value is a number with more digits than Helm keeps. Put it in quotes, or pass it with --set-string" }}
  {{- end }}
  {{- int64 . }}
{{- else if not (kindIs "invalid" .) }}
  {{- . }}
{{- end }}
{{- end }}

{{- /* Merges a list of maps into one of strings, as labels and annotations must be. Later ones win, and null removes. */ -}}
{{- define "redoubt.strings" -}}
{{- $all := dict }}
{{- range . }}
  {{- range $key, $value := . }}
    {{- $_ := set $all $key (include "redoubt.text" $value) }}
    {{- if kindIs "invalid" $value }}{{ $_ = unset $all $key }}{{ end }}
  {{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- /* Merges a list of maps by their top-level keys. Later ones win, and null removes. */ -}}
{{- define "redoubt.overlay" -}}
{{- $all := dict }}
{{- range . }}
  {{- range $key, $value := . }}
    {{- $_ := set $all $key $value }}
    {{- if kindIs "invalid" $value }}{{ $_ = unset $all $key }}{{ end }}
  {{- end }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- /* Prints a quantity such as 10Gi in bytes. */ -}}
{{- define "redoubt.bytes" -}}
{{- include "redoubt.amount" . | float64 | ceil | int64 }}
{{- end }}

{{- /* Prints a quantity such as 10Gi or 500m as a plain number. */ -}}
{{- define "redoubt.amount" -}}
{{- $units := dict "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "P" 1e15 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 "Pi" 1125899906842624 "m" 0.001 }}
{{- $text := include "redoubt.text" . }}{{ $unit := regexFind "[A-Za-z]+$" $text }}
{{- mulf (trimSuffix $unit $text) (get $units $unit | default 1) }}
{{- end }}

{{- /*
Tells this cluster's objects from all others, as their label app.kubernetes.io/instance and as the start of their names.
It follows an override, so that one release can have two clusters whose selectors do not overlap.
*/ -}}
{{- define "redoubt.instance" -}}
{{- $name := .Values.nameOverride | default "" }}
{{- if .Values.fullnameOverride }}
  {{- .Values.fullnameOverride }}
{{- else if contains $name .Release.Name }}
  {{- .Release.Name }}
{{- else }}
  {{- printf "%s-%s" .Release.Name $name | trunc 63 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- /* Leaves room for a suffix within the 52 characters that a StatefulSet or CronJob may have. */ -}}
{{- define "redoubt.prefix" -}}
{{ include "redoubt.instance" . | trunc 42 | trimSuffix "-" }}
{{- end }}

{{- define "redoubt.name" -}}
{{- if hasKey . "Shard" -}}
{{ include "redoubt.prefix" . }}-shard{{ .Shard }}
{{- else -}}
{{ include "redoubt.instance" . | trunc 50 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- define "redoubt.secret" -}}
{{ .Values.existingSecret | default (include "redoubt.name" (omit . "Shard")) }}
{{- end }}

{{- /*
Names the Secret with the certificate that serves only the peer port, if there is one. A chart that is only rendered
makes none, since it would make another each time.
*/ -}}
{{- define "redoubt.peerSecret" -}}
{{- if .Values.tls.secret }}
{{- else if .Values.tls.peerSecret }}{{ .Values.tls.peerSecret }}
{{- else if include "redoubt.connected" . }}{{ include "redoubt.name" (omit . "Shard") }}-peer-tls{{ end }}
{{- end }}

{{- /* DNS name of the headless service. The first pod has this name prefixed with NAME-0. */ -}}
{{- define "redoubt.nodes" -}}
{{ include "redoubt.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- /* The first shard's selector is immutable and has no shard label, so the others need another name to escape it. */ -}}
{{- define "redoubt.selector" -}}
{{- if hasKey . "Shard" -}}
app.kubernetes.io/name: redoubt-shard
app.kubernetes.io/component: shard{{ .Shard }}
{{- else -}}
app.kubernetes.io/name: redoubt
{{- end }}
app.kubernetes.io/instance: {{ include "redoubt.instance" . | quote }}
{{- end }}

{{- /* Selects the nodes of all shards. */ -}}
{{- define "redoubt.allNodes" -}}
matchLabels:
  app.kubernetes.io/instance: {{ include "redoubt.instance" . | quote }}
matchExpressions:
  - {key: app.kubernetes.io/name, operator: In, values: [redoubt, redoubt-shard]}
{{- end }}

{{- define "redoubt.labels" -}}
{{ include "redoubt.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- /*
The metadata of an object, given a map with the "context" and, if they are not those of the shard, its "name" and "own"
labels. "labels" and "annotations" are further ones.
*/ -}}
{{- define "redoubt.metadata" -}}
{{- $context := .context }}{{ $keep := dict }}
{{- /* Only the hooks in retire.yaml delete a shard, after they have emptied it. A rollback or a sync must not. */}}
{{- if hasKey $context "Shard" }}
  {{- $keep = dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false" }}
{{- end }}
{{- $own := .own | default (include "redoubt.labels" $context) | fromYaml -}}
metadata:
  name: {{ .name | default (include "redoubt.name" $context) }}
  namespace: {{ $context.Release.Namespace | quote }}
  labels: {{- include "redoubt.strings" (list $context.Values.commonLabels .labels $own) | nindent 4 }}
  {{- if or $context.Values.commonAnnotations .annotations $keep }}
  annotations: {{- include "redoubt.strings" (list $context.Values.commonAnnotations .annotations $keep) | nindent 4 }}
  {{- end }}
{{- end }}

{{- /* Is not empty if Helm can look at the cluster, which answers with a list even if there is nothing in it. */ -}}
{{- define "redoubt.connected" -}}
{{ if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}yes{{ end }}
{{- end }}

{{- /* The template of a shard's pods as it is installed, in JSON. A pod tells of it while its StatefulSet is replaced. */ -}}
{{- define "redoubt.installedPod" -}}
{{- $name := include "redoubt.name" . }}
{{- $pod := dig "spec" "template" dict (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- $pod | default (lookup "v1" "Pod" .Release.Namespace (print $name "-0")) | toJson }}
{{- end }}

{{- /* The first shard's container as it is installed, in JSON. */ -}}
{{- define "redoubt.installedContainer" -}}
{{- $pod := include "redoubt.installedPod" (omit . "Shard") | fromJson }}
{{- $found := dict }}
{{- range dig "spec" "containers" list $pod }}{{ if eq .name "redoubt" }}{{ $found = . }}{{ end }}{{ end }}
{{- toJson $found }}
{{- end }}

{{- /*
Is not empty if this upgrade skips the checks. --reuse-values would keep force for good, so the StatefulSet remembers
the value, which then no longer counts.
*/ -}}
{{- define "redoubt.forced" -}}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "redoubt.name" (omit . "Shard")) }}
{{- if and .Values.force (ne (include "redoubt.text" .Values.force) (dig "metadata" "annotations" "redoubt/force" "" $live)) }}yes{{ end }}
{{- end }}

{{- /* Is not empty for the first shard of a release that was installed from an archive, for as long as restore is set. */ -}}
{{- define "redoubt.awaitsRestore" -}}
{{- if and (.Values.restore).url (not (hasKey . "Shard")) }}
  {{- $installed := include "redoubt.installedContainer" . | fromJson }}
  {{- if or .Release.IsInstall (not $installed) (has "--await-restore" $installed.args) }}yes{{ end }}
{{- end }}
{{- end }}

{{- /* Is not empty unless the restore is known to have succeeded. The note of an earlier release does not count. */ -}}
{{- define "redoubt.restoring" -}}
{{- if include "redoubt.awaitsRestore" . }}
  {{- $note := lookup "v1" "ConfigMap" .Release.Namespace (print (include "redoubt.prefix" .) "-restored") }}
  {{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "redoubt.name" .) }}
  {{- if or .Release.IsInstall (not $note) (not $live) (lt $note.metadata.creationTimestamp $live.metadata.creationTimestamp) }}yes{{ end }}
{{- end }}
{{- end }}
