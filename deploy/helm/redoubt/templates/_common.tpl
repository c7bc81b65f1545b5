{{- /* The parts that the pods of nodes and jobs share. A job's context has the values under "jobs" laid over the others. */ -}}

{{- /* The values that a parent chart gives to all its charts, in JSON. */ -}}
{{- define "redoubt.global" -}}
{{ .Values.ignoreGlobal | empty | ternary (.Values.global | default dict) dict | toJson }}
{{- end }}

{{- /* The class of the nodes' volumes. Other charts take "-" for no class at all, so a global value may be that. */ -}}
{{- define "redoubt.storageClass" -}}
{{- $global := include "redoubt.global" . | fromJson -}}
{{ .Values.storage.className | default $global.storageClass | default $global.defaultStorageClass | default "" }}
{{- end }}

{{- /* A global registry replaces the repository's host. As in Docker, a host has a dot or a port, or is localhost. */ -}}
{{- define "redoubt.image" -}}
{{- $image := .Values.image }}{{ $repository := $image.repository }}
{{- $global := include "redoubt.global" . | fromJson }}
{{- $registry := $global.imageRegistry }}
{{- if kindIs "map" $global.image }}{{ $registry = $registry | default $global.image.registry }}{{ end }}
{{- with $registry }}
  {{- $prefix := print (trimSuffix "/" .) "/" }}
  {{- if not (hasPrefix $prefix $repository) }}
    {{- $repository = print $prefix (regexReplaceAll `^([^/]*[.:][^/]*|localhost)/` $repository "") }}
  {{- end }}
{{- end -}}
{{ $repository }}:{{ include "redoubt.text" $image.tag | default .Chart.AppVersion }}{{ with $image.digest }}@{{ . }}{{ end }}
{{- end }}

{{- /* The name of the ServiceAccount that the chart creates, if it does. */ -}}
{{- define "redoubt.createdAccount" -}}
{{- if (.Values.serviceAccount).create }}{{ .Values.serviceAccount.name | default (include "redoubt.name" (omit . "Shard")) }}{{ end }}
{{- end }}

{{- /* A pod's metadata, given the context and the chart's own labels and annotations, which win. */ -}}
{{- define "redoubt.podMetadata" -}}
{{- $values := (first .).Values -}}
metadata:
  labels: {{- include "redoubt.strings" (list $values.commonLabels $values.podLabels (index . 1 | fromYaml)) | nindent 4 }}
  {{- if or $values.podAnnotations (last .) }}
  annotations: {{- include "redoubt.strings" (list $values.podAnnotations (last .)) | nindent 4 }}
  {{- end }}
{{- end }}

{{- /*
Fields of a pod's spec. In the context, .Archive says that the pod uses the archive, .BeforeUpgrade that it runs before
Helm has created this revision's objects, and .Volumes lists its own volumes.
*/ -}}
{{- define "redoubt.podSpec" -}}
{{- $created := include "redoubt.createdAccount" . }}
{{- $account := $created | default (.Values.serviceAccount).name }}
{{- if and $created .BeforeUpgrade (not (lookup "v1" "ServiceAccount" .Release.Namespace $created)) }}{{ $account = "" }}{{ end }}
{{- if .Archive }}{{ $account = (.Values.archive).serviceAccount | default $account }}{{ end }}
{{- /* The defaults are in values.yaml, where null can remove one. A release that predates them gets them here. */}}
{{- $security := dict }}
{{- if not .Values.valuesVersion }}
  {{- $security = dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- end -}}
automountServiceAccountToken: {{ (.Values.serviceAccount).automount | default false }}
enableServiceLinks: false
securityContext: {{- include "redoubt.overlay" (list $security .Values.podSecurityContext) | nindent 2 }}
{{- with $account }}
serviceAccountName: {{ quote . }}
{{- end }}
{{- $global := include "redoubt.global" . | fromJson }}
{{- $given := concat (.Values.imagePullSecrets | default list) ($global.imagePullSecrets | default list) }}
{{- if kindIs "map" $global.image }}{{ $given = concat $given ($global.image.pullSecrets | default list) }}{{ end }}
{{- $pullSecrets := list }}
{{- range $given }}{{ $pullSecrets = append $pullSecrets (kindIs "string" . | ternary (dict "name" .) .) }}{{ end }}
{{- with uniq $pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- include "redoubt.strings" (list .) | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- include "redoubt.withTextValues" . | nindent 2 }}
{{- end }}
volumes:
  {{- range concat (include "redoubt.volumes" . | fromYamlArray) (.Volumes | default list) }}
  - {{ omit . "mountPath" "readOnly" | toJson }}
  {{- end }}
  {{- with .Values.volumes }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{- /* Prints a list of maps whose "value" must be a string, though --set makes a number or a boolean of it. */ -}}
{{- define "redoubt.withTextValues" -}}
{{- $all := list }}
{{- range . }}
  {{- $all = append $all (hasKey . "value" | ternary (set (deepCopy .) "value" (include "redoubt.text" .value)) .) }}
{{- end }}
{{- toYaml $all }}
{{- end }}

{{- /* The volumes that the values call for, each with the place where it is mounted. */ -}}
{{- define "redoubt.volumes" -}}
{{- $archive := and .Archive .Values.archive | default dict }}
{{- $mounted := list }}{{ range .Values.volumeMounts }}{{ $mounted = append $mounted .mountPath }}{{ end }}
{{- if not (has "/tmp" $mounted) }}
- {name: redoubt-tmp, mountPath: /tmp, emptyDir: {}}
{{- end }}
{{- with .Values.tls.secret }}
- {name: tls, mountPath: /tls, readOnly: true, secret: {secretName: {{ quote . }}}}
{{- end }}
{{- with $archive.claim }}
- {name: archive, mountPath: /archive, persistentVolumeClaim: {claimName: {{ quote . }}}}
{{- end }}
{{- with $archive.caSecret }}
- {name: archive-ca, mountPath: /archive-ca, readOnly: true, secret: {secretName: {{ quote . }}, items: [{key: ca.crt, path: ca.crt}]}}
{{- end }}
{{- end }}

{{- /* Fields of a container. The context is that of redoubt.podSpec, and .Env lists the container's own variables. */ -}}
{{- define "redoubt.container" -}}
{{- $archive := and .Archive .Values.archive | default dict }}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
image: {{ include "redoubt.image" . | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
securityContext: {{- include "redoubt.overlay" (list $security .Values.securityContext) | nindent 2 }}
terminationMessagePolicy: FallbackToLogsOnError
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  {{- range .Env }}
  - {{ toJson . }}
  {{- end }}
  {{- if $archive.caSecret }}
  - {name: AWS_CA_BUNDLE, value: /archive-ca/ca.crt}
  {{- end }}
  {{- with .Values.env }}{{ include "redoubt.withTextValues" . | nindent 2 }}{{ end }}
{{- if or $archive.secret .Values.envFrom }}
envFrom:
  {{- with $archive.secret }}
  - secretRef: {name: {{ quote . }}}
  {{- end }}
  {{- with .Values.envFrom }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}
volumeMounts:
  {{- if .Data }}
  - {name: data, mountPath: /data}
  {{- end }}
  {{- range concat (include "redoubt.volumes" . | fromYamlArray) (.Volumes | default list) }}
  - {{ pick . "name" "mountPath" "readOnly" | toJson }}
  {{- end }}
  {{- with .Values.volumeMounts }}{{ toYaml . | nindent 2 }}{{ end }}
{{- end }}

{{- /*
A node's resources. values.yaml explains the request "auto". Kubernetes refuses a request above its limit, so a default
request is lowered to the limit, and any other is refused here with the reason.
*/ -}}
{{- define "redoubt.resources" -}}
{{- $resources := .Values.resources | default dict | deepCopy }}
{{- $isDefault := dict "memory" (eq (toString ($resources.requests).memory) "auto") "cpu" (eq (toString ($resources.requests).cpu) "500m") }}
{{- if $isDefault.memory }}
  {{- $installed := include "redoubt.installedContainer" . | fromJson | dig "resources" "requests" "memory" "" }}
  {{- $_ := set $resources.requests "memory" (or (eq $installed "1Gi") (not (empty ($resources.limits).memory)) | ternary "1Gi" "1280Mi") }}
{{- end }}
{{- range $kind := list "cpu" "memory" }}
  {{- $request := get ($resources.requests | default dict) $kind }}{{ $limit := get ($resources.limits | default dict) $kind }}
  {{- if and $request $limit (gt (include "redoubt.amount" $request | float64) (include "redoubt.amount" $limit | float64)) }}
    {{- if not (get $isDefault $kind) }}
      {{- fail (printf "resources.requests.%s is %v, which is more than resources.limits.%s of %v" $kind $request $kind $limit) }}
    {{- end }}
    {{- $_ := set $resources.requests $kind $limit }}
  {{- end }}
{{- end }}
{{- toYaml $resources }}
{{- end }}

{{- /* Prints "yes" if the HTTP port has TLS, so that probes and scrapes must use HTTPS. A line in config decides first. */ -}}
{{- define "redoubt.httpTLS" -}}
{{- $config := .Values.config | default "" }}
{{- if regexMatch `(?im)^\s*http-tls\s+["']?yes` $config }}yes
{{- else if and .Values.tls.secret (not (regexMatch `(?im)^\s*http-tls\s` $config)) }}yes{{ end }}
{{- end }}
