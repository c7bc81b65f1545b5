{{- define "redoubt.services" -}}
{{- /* The other shards' Services are only further seeds for cluster clients. */}}
{{- $service := and (not (hasKey . "Shard")) .Values.service | default dict -}}
# Routes clients to any ready node, which forwards their writes. Every node also reports the leader as a Sentinel.
apiVersion: v1
kind: Service
{{ include "redoubt.metadata" (dict "context" . "labels" $service.labels "annotations" $service.annotations) }}
spec:
  {{- range $key, $value := pick $service "type" "loadBalancerClass" "loadBalancerSourceRanges" "externalTrafficPolicy" "sessionAffinity" "sessionAffinityConfig" }}
  {{- if $value }}
  {{ $key }}: {{ toJson $value }}
  {{- end }}
  {{- end }}
  selector: {{- include "redoubt.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: {{ $service.port | default 6379 }}, targetPort: redis{{ with $service.nodePort }}, nodePort: {{ . }}{{ end }}}
    {{- if and .Values.standalone (not (hasKey . "Shard")) }}
    - {name: standalone, port: {{ $service.standalonePort | default 6390 }}, targetPort: standalone}
    {{- end }}
    {{- if and .Values.httpApi (not (hasKey . "Shard")) }}
    - {name: http-api, port: {{ $service.httpApiPort | default 8079 }}, targetPort: http-api}
    {{- end }}
    - {name: sentinel, port: 26379, targetPort: sentinel}
---
# Gives each pod a DNS name from the start, because nodes must find each other before they are ready.
apiVersion: v1
kind: Service
{{ include "redoubt.metadata" (dict "context" . "name" (print (include "redoubt.name" .) "-nodes")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "redoubt.selector" . | nindent 4 }}
  ports:
    - {name: redis, port: 6379, targetPort: redis}
    - {name: nodes, port: 7379, targetPort: nodes}
    - {name: sentinel, port: 26379, targetPort: sentinel}
{{- end }}
{{- include "redoubt.eachShard" (list . "redoubt.services") }}
