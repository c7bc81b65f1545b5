{{- define "redoubt.networkpolicy" -}}
# Only the nodes of this release, of any shard, may use the peer port.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "redoubt.metadata" (dict "context" .) }}
spec:
  podSelector:
    matchLabels: {{- include "redoubt.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{port: 6379}, {{ if .Values.standalone }}{port: 6390}, {{ end }}{{ if .Values.httpApi }}{port: 8079}, {{ end }}{port: 26379}, {port: 8080}]
    - ports: [{port: 7379}]
      from:
        - podSelector: {{- include "redoubt.allNodes" . | nindent 12 }}
{{- end }}
{{- if .Values.networkPolicy }}
{{- include "redoubt.eachShard" (list . "redoubt.networkpolicy") }}
{{- end }}
