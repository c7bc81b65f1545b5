{{- /*
Pods of the previous image read this file too when they restart during an upgrade, so new settings belong into the pod's
arguments.
*/ -}}
{{- define "redoubt.conf" -}}
dir /data
bind *
{{- if .Values.tls.secret }}
port 0
tls-port 6379
tls-cert-file /tls/tls.crt
tls-key-file /tls/tls.key
tls-ca-cert-file /tls/ca.crt
tls-auth-clients {{ .Values.tls.authClients }}
node-tls yes
{{- else }}
port 6379
{{- end }}
{{- /* 1.2.0 knows these two settings and leaves them unused. Here, unlike arguments, they yield to the user's own. */}}
{{- if include "redoubt.peerSecret" . }}
tls-cert-file /peer-tls/tls.crt
tls-key-file /peer-tls/tls.key
{{- end }}
sentinel-port 26379
raft-addr 0.0.0.0:7379
http-port 8080
http-bind *
# Whichever pod a client reaches behaves like the leader.
follower-writes forward
follower-read-consistency linearizable
# A pod with a damaged volume copies the cluster's data, provided a majority is there without it.
rejoin yes
join {{ include "redoubt.nodes" . }}:6379
{{ .Values.config | default "" | trim }}
{{- end }}

{{- define "redoubt.configmap" -}}
apiVersion: v1
kind: ConfigMap
{{ include "redoubt.metadata" (dict "context" .) }}
data:
  # Running pods follow this number. The leader removes the members beyond it when their pods stop.
  cluster-size: "{{ .Values.nodes }}"
  redoubt.conf: |
    # All pods have the same settings and form the cluster once they find each other through the headless service.
    bootstrap-expect {{ .Values.nodes }}
    {{- include "redoubt.conf" . | nindent 4 }}
{{- end }}
{{- include "redoubt.eachShard" (list . "redoubt.configmap") }}
