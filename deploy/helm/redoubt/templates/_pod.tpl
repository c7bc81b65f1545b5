{{- define "redoubt.stopTimeout" -}}
{{ hasKey .Values "stopTimeout" | ternary .Values.stopTimeout 1800 | int }}
{{- end }}

{{- /* The settings that the check before an upgrade shares with the nodes. */ -}}
{{- define "redoubt.serverArgs" -}}
- server
- --config=/conf/redoubt.conf
- --shutdown-quorum-timeout={{ include "redoubt.stopTimeout" . }}
{{- if .Values.standalone }}
- --{{ if .Values.tls.secret }}tls-{{ end }}standalone-port=6390
{{- end }}
{{- if .Values.httpApi }}
- --{{ if .Values.tls.secret }}tls-{{ end }}http-api-port=8079
{{- end }}
{{- /* As an argument it changes together with the probes. A pod that still has plain probes may read the new file. */}}
{{- if include "redoubt.httpTLS" . }}
- --http-tls=yes
{{- end }}
{{- if .Values.allowRollback }}
- --auto-finalize-upgrade=no
{{- end }}
{{- if include "redoubt.awaitsRestore" . }}
- --await-restore
{{- end }}
{{- with (.Values.zones).leaders }}
- {{ print "--leader-zones=" (join "," .) | quote }}
{{- end }}
{{- if (.Values.archive).url }}
{{- range $name, $value := pick .Values.archive "url" "interval" "retention" "recipient" }}
{{- with include "redoubt.text" $value }}
- {{ printf "--archive-%s=%s" $name . | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* The terms that keep a shard's pods apart, in addition to the user's affinity. */ -}}
{{- define "redoubt.affinity" -}}
{{- $affinity := include "redoubt.overlay" (list .Values.affinity) | fromYaml }}
{{- $apart := $affinity.podAntiAffinity | default dict }}
{{- $shard := dict "matchLabels" (include "redoubt.selector" . | fromYaml) }}
{{- /* The scheduler weighs a preferred spread against the hosts' free capacity. These terms tip the balance. */}}
{{- $preferred := $apart.preferredDuringSchedulingIgnoredDuringExecution | default list }}
{{- range list "kubernetes.io/hostname" ((.Values.zones).key | default "topology.kubernetes.io/zone") }}
  {{- $preferred = append $preferred (dict "weight" 100 "podAffinityTerm" (dict "topologyKey" . "labelSelector" $shard)) }}
{{- end }}
{{- $_ := set $apart "preferredDuringSchedulingIgnoredDuringExecution" $preferred }}
{{- if include "redoubt.ownHosts" . }}
  {{- $required := $apart.requiredDuringSchedulingIgnoredDuringExecution | default list }}
  {{- $required = append $required (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $shard) }}
  {{- $_ = set $apart "requiredDuringSchedulingIgnoredDuringExecution" $required }}
{{- end }}
{{- set $affinity "podAntiAffinity" $apart | toYaml }}
{{- end }}

{{- define "redoubt.nodeVolumes" -}}
- {name: conf, mountPath: /conf, readOnly: true, configMap: {name: {{ include "redoubt.name" . }}}}
# The node applies changes to these files without a restart.
- name: settings
  mountPath: /settings
  readOnly: true
  projected:
    sources:
      - secret:
          name: {{ include "redoubt.secret" . | quote }}
          items: [{key: password, path: requirepass}, {key: node-secret, path: masterauth}]
      - configMap:
          name: {{ include "redoubt.name" . }}
          items: [{key: cluster-size, path: cluster-size}]
{{- include "redoubt.peerVolume" . }}
{{- end }}

{{- define "redoubt.peerVolume" -}}
{{- with include "redoubt.peerSecret" . }}
{{- /* The chart's own Secret is a hook, which "helm upgrade --no-hooks" does not create. */}}
- {name: redoubt-peer-tls, mountPath: /peer-tls, readOnly: true, secret: {secretName: {{ quote . }}, optional: {{ empty $.Values.tls.peerSecret }}}}
{{- end }}
{{- end }}

{{- define "redoubt.nodeEnv" -}}
# It is empty unless Kubernetes copies this label from the host to the pod.
- name: ZONE
  valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ (.Values.zones).key | default "topology.kubernetes.io/zone" }}']"}}
# With these variables the CLI reads the password as the node does: kubectl exec POD -- /redoubt cluster status
- {name: REDOUBT_PASSWORD_FILE, value: /settings/requirepass}
- {name: REDOUBT_PASSWORD_KEEP_NEWLINE, value: "yes"}
{{- end }}

{{- /* A change to this template restarts the pods, so it depends neither on their number nor on the passwords. */ -}}
{{- define "redoubt.pod" -}}
{{- $zones := .Values.zones | default dict }}
{{- $zoneKey := $zones.key | default "topology.kubernetes.io/zone" }}
{{- $node := dict "Values" .Values "Release" .Release "Chart" .Chart "Archive" true "Data" true }}
{{- $_ := set $node "Volumes" (include "redoubt.nodeVolumes" . | fromYamlArray) }}
{{- $_ = set $node "Env" (include "redoubt.nodeEnv" . | fromYamlArray) }}
{{- $labels := include "redoubt.labels" . }}
{{- if include "redoubt.ownHosts" . }}{{ $labels = print $labels "\nredoubt/own-host: required" }}{{ end }}
{{- include "redoubt.podMetadata" (list . $labels (dict "checksum/config" (include "redoubt.conf" . | sha256sum))) }}
spec:
  {{- include "redoubt.podSpec" $node | nindent 2 }}
  # Adds 5 s of preStop, 5 s for the leadership transfer and 10 s for in-flight commands, plus a margin.
  terminationGracePeriodSeconds: {{ include "redoubt.stopTimeout" . | add 40 }}
  topologySpreadConstraints:
    - topologyKey: {{ $zoneKey }}
      maxSkew: 1
      {{- if eq ($zones.spread | default "") "required" }}
      minDomains: 3
      whenUnsatisfiable: DoNotSchedule
      {{- else }}
      whenUnsatisfiable: ScheduleAnyway
      {{- end }}
      labelSelector:
        matchLabels: {{- include "redoubt.selector" . | nindent 10 }}
  affinity: {{- include "redoubt.affinity" . | nindent 4 }}
  containers:
    - name: redoubt
      {{- include "redoubt.container" $node | nindent 6 }}
      args:
        {{- include "redoubt.serverArgs" . | nindent 8 }}
        - --config-dir=/settings
        - --node-id=$(POD_NAME)
        - --zone=$(ZONE)
        - --resp-advertise=$(POD_NAME).{{ include "redoubt.nodes" . }}:6379
        - --raft-advertise=$(POD_NAME).{{ include "redoubt.nodes" . }}:7379
      ports:
        - {name: redis, containerPort: 6379}
        {{- if .Values.standalone }}
        - {name: standalone, containerPort: 6390}
        {{- end }}
        {{- if .Values.httpApi }}
        - {name: http-api, containerPort: 8079}
        {{- end }}
        - {name: nodes, containerPort: 7379}
        - {name: sentinel, containerPort: 26379}
        - {name: http, containerPort: 8080}
      # The leader is ready, and so is a follower that has caught up and is in contact with it.
      readinessProbe:
        httpGet: {path: /readyz, port: http{{ if include "redoubt.httpTLS" . }}, scheme: HTTPS{{ end }}}
        periodSeconds: 2
        failureThreshold: 2
      # Only a node that needs a restart fails this check. Startup allows time to load a large snapshot.
      startupProbe:
        httpGet: {path: /healthz, port: http{{ if include "redoubt.httpTLS" . }}, scheme: HTTPS{{ end }}}
        periodSeconds: 2
        failureThreshold: 1800
        terminationGracePeriodSeconds: 40
      livenessProbe:
        httpGet: {path: /healthz, port: http{{ if include "redoubt.httpTLS" . }}, scheme: HTTPS{{ end }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        terminationGracePeriodSeconds: 40
      lifecycle:
        # Give the services time to stop routing clients here. On the SIGTERM that follows, the node waits until the
        # others have a majority without it, transfers leadership, answers in-flight commands and exits.
        preStop:
          sleep: {seconds: 5}
      resources: {{- include "redoubt.resources" . | nindent 8 }}
{{- end }}
