{{- if (.Values.podMonitor).enabled }}
{{- $monitor := .Values.podMonitor }}{{ $user := print (include "redoubt.prefix" .) "-metrics" }}
{{- /* The alerts expect one job for each cluster with all of its shards. */}}
{{- $job := printf "redoubt/%s/%s" .Release.Namespace (include "redoubt.name" .) }}
# A PodMonitor takes even the user's name only from a Secret.
apiVersion: v1
kind: Secret
{{ include "redoubt.metadata" (dict "context" . "name" $user) }}
data:
  user: {{ $monitor.user | default "default" | b64enc | quote }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "redoubt.metadata" (dict "context" . "labels" $monitor.labels) }}
spec:
  selector: {{- include "redoubt.allNodes" . | nindent 4 }}
  podMetricsEndpoints:
    - port: http
      interval: {{ $monitor.interval | default "15s" }}
      {{- if include "redoubt.httpTLS" . }}
      scheme: https
      tlsConfig:
        ca: {secret: {name: {{ .Values.tls.secret | quote }}, key: ca.crt}}
        serverName: {{ include "redoubt.nodes" . | quote }}
      {{- end }}
      basicAuth:
        username: {name: {{ $user }}, key: user}
        password: {name: {{ $monitor.passwordSecret | default (include "redoubt.secret" .) | quote }}, key: password}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ $job }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
{{- $jobs := dict "redoubt" $job }}
{{- with $monitor.proxies }}{{ if .enabled }}
{{- $_ := set $jobs "redoubt-proxy" (printf "redoubt-proxy/%s/%s" $.Release.Namespace (include "redoubt.name" $)) }}
---
# The proxies run in the pods of applications. Their HTTP port has neither TLS nor a login.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
{{ include "redoubt.metadata" (dict "context" $ "name" (print (include "redoubt.prefix" $) "-proxies") "labels" $monitor.labels) }}
spec:
  selector:
    matchLabels: {{- include "redoubt.strings" (list (.podLabels | default (dict "redoubt-proxy" (include "redoubt.name" $)))) | nindent 6 }}
  namespaceSelector:
    matchNames: {{ .namespaces | default (list $.Release.Namespace) | toJson }}
  podMetricsEndpoints:
    - port: proxy-http
      interval: {{ $monitor.interval | default "15s" }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: {{ get $jobs "redoubt-proxy" }}}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_namespace, __meta_kubernetes_pod_name], separator: /}
{{- end }}{{ end }}
{{- if ne (toString $monitor.rules) "false" }}
{{- $groups := list }}
{{- /* Each release has its own copy of the alerts, so every series in them is narrowed to this release's job. */}}
{{- range $file, $job := $jobs }}
  {{- range ($.Files.Get (printf "files/%s.rules.yml" $file) | fromYaml).groups }}
    {{- range .rules }}
      {{- $_ := set . "expr" (regexReplaceAll `\b(redoubt_\w+|up)\b(\{([^}]*)\})?` .expr (printf `${1}{job=%q,${3}}` $job) | replace ",}" "}") }}
    {{- end }}
    {{- $groups = append $groups . }}
  {{- end }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "redoubt.metadata" (dict "context" . "labels" $monitor.labels) }}
spec: {{- toYaml (dict "groups" $groups) | nindent 2 }}
{{- end }}
{{- end }}
