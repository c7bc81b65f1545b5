{{- /*
"helm upgrade --reuse-values" omits the defaults of values that a release predates, so the templates repeat them.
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

{{- /* Leaves room for a suffix within the 52 characters that a StatefulSet or CronJob may have. */ -}}
{{- define "redoubt.prefix" -}}
{{ .Release.Name | trunc 42 | trimSuffix "-" }}
{{- end }}

{{- define "redoubt.name" -}}
{{- if hasKey . "Shard" -}}
{{ include "redoubt.prefix" . }}-shard{{ .Shard }}
{{- else -}}
{{ .Release.Name | trunc 50 | trimSuffix "-" }}
{{- end }}
{{- end }}

{{- /* The first shard's selector is immutable and has no shard label, so the others need another name to escape it. */ -}}
{{- define "redoubt.selector" -}}
{{- if hasKey . "Shard" -}}
app.kubernetes.io/name: redoubt-shard
app.kubernetes.io/component: shard{{ .Shard }}
{{- else -}}
app.kubernetes.io/name: redoubt
{{- end }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* Only the hooks in retire.yaml delete a shard, after they have emptied it. A rollback or a sync must not. */ -}}
{{- define "redoubt.keepAnnotations" -}}
{{- if hasKey . "Shard" }}
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false
{{- end }}
{{- end }}

{{- define "redoubt.keep" -}}
{{- with include "redoubt.keepAnnotations" . }}
  annotations:{{ . }}
{{- end }}
{{- end }}

{{- define "redoubt.shards" -}}
{{ .Values.shards | default 1 | int }}
{{- end }}

{{- define "redoubt.image" -}}
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{- /* Is not empty while the release is installed from an archive. */ -}}
{{- define "redoubt.restoring" -}}
{{ if and .Release.IsInstall (.Values.restore).url }}yes{{ end }}
{{- end }}

{{- define "redoubt.labels" -}}
{{ include "redoubt.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "redoubt.secret" -}}
{{ .Values.existingSecret | default (include "redoubt.name" (omit . "Shard")) }}
{{- end }}

{{- /* DNS name of the headless service. The first pod has this name prefixed with NAME-0. */ -}}
{{- define "redoubt.nodes" -}}
{{ include "redoubt.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}
