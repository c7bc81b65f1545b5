{{- /* Is not empty if the pod with the given labels matches the given selector. */ -}}
{{- define "redoubt.matches" -}}
{{- $labels := first . }}{{ $selector := last . }}{{ $matches := true }}
{{- range $key, $value := $selector.matchLabels }}
  {{- $matches = and $matches (hasKey $labels $key) (eq (get $labels $key) $value) }}
{{- end }}
{{- range $selector.matchExpressions }}
  {{- $found := and (hasKey $labels .key) (or (not .values) (has (get $labels .key) .values)) }}
  {{- $matches = and $matches (eq $found (has .operator (list "In" "Exists"))) }}
{{- end }}
{{- if $matches }}yes{{ end }}
{{- end }}

{{- /*
Names a policy that restricts who may reach the shard's pods, and that is not this chart's. Policies add up, so a further
one could close nothing, and would open the ports that this one keeps closed.
*/ -}}
{{- define "redoubt.foreignPolicy" -}}
{{- $labels := (include "redoubt.pod" . | fromYaml).metadata.labels }}{{ $found := "" }}
{{- range (lookup "networking.k8s.io/v1" "NetworkPolicy" .Release.Namespace "").items }}
  {{- $own := .metadata.labels | default dict }}
  {{- $ours := and (eq (get $own "app.kubernetes.io/instance") (include "redoubt.instance" $)) (eq (get $own "app.kubernetes.io/managed-by") $.Release.Service) }}
  {{- $ours = and $ours (has (get $own "app.kubernetes.io/name") (list "redoubt" "redoubt-shard")) }}
  {{- if and (not $ours) (has "Ingress" .spec.policyTypes) (include "redoubt.matches" (list $labels (.spec.podSelector | default dict))) }}
    {{- $found = .metadata.name }}
  {{- end }}
{{- end }}
{{- $found }}
{{- end }}

{{- /* Prints auto, true or false. In 1.2.0 false was the default, which --reuse-values passes on as if it were chosen. */ -}}
{{- define "redoubt.policyMode" -}}
{{- $mode := include "redoubt.text" .Values.networkPolicy | default "auto" }}
{{- if .Values.allowAnyPodAtPeerPort }}false
{{- else if and (eq $mode "false") (lt (int .Values.valuesVersion) 3) }}auto
{{- else }}{{ $mode }}{{ end }}
{{- end }}

{{- define "redoubt.networkpolicy" -}}
{{- $mode := include "redoubt.policyMode" . }}{{ $auto := eq $mode "auto" }}
{{- if or (eq $mode "true") (and $auto (not (include "redoubt.foreignPolicy" .))) -}}
# Only the nodes of this release, of any shard, may use the peer port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{- if $auto }}
{{- /* The release's name may be that of a user's policy. Without the shard, the policy goes when it is turned off. */}}
{{ include "redoubt.metadata" (dict "context" (omit . "Shard") "name" (print (include "redoubt.name" .) "-peer-port") "own" (include "redoubt.labels" .)) }}
{{- else }}
{{ include "redoubt.metadata" (dict "context" .) }}
{{- end }}
spec:
  podSelector:
    matchLabels: {{- include "redoubt.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6379}, {{ if .Values.standalone }}{port: 6390}, {{ end }}{{ if .Values.httpApi }}{port: 8079}, {{ end }}{port: 26379}, {port: 8080}]
    {{- if $auto }}
    # All other ports stay open too, such as a sidecar's. The rule above serves network plugins that know no ranges.
    - ports: [{port: 1, endPort: 7378}, {port: 7380, endPort: 65535}, {protocol: UDP}]
    {{- end }}
    - ports: [{port: 7379}]
      from:
        - podSelector: {{- include "redoubt.allNodes" . | nindent 12 }}
{{- end }}
{{- end }}
{{- include "redoubt.eachShard" (list . "redoubt.networkpolicy") }}
