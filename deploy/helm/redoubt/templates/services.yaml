{{- define "redoubt.clientPorts" -}}
ports:
  - {name: redis, port: 6379, targetPort: redis}
  - {name: sentinel, port: 26379, targetPort: sentinel}
{{- end }}

{{- define "redoubt.services" -}}
# Routes clients to any ready node, which forwards their writes. Every node also reports the leader as a Sentinel.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "redoubt.name" . }}
  labels: {{- include "redoubt.labels" . | nindent 4 }}
  {{- include "redoubt.keep" . }}
spec:
  selector: {{- include "redoubt.selector" . | nindent 4 }}
    {{- if and (include "redoubt.restoring" .) (not .Shard) }}
    # No pod has this label. The restore would replace what clients write, so it opens the Service at its end.
    redoubt/restored: "no"
    {{- end }}
  {{- include "redoubt.clientPorts" . | nindent 2 }}
---
# Gives each pod a DNS name from the start, because nodes must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "redoubt.name" . }}-nodes
  labels: {{- include "redoubt.labels" . | nindent 4 }}
  {{- include "redoubt.keep" . }}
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
