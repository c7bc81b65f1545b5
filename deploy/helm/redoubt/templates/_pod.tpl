{{- define "redoubt.stopTimeout" -}}
{{ hasKey .Values "stopTimeout" | ternary .Values.stopTimeout 1800 | int }}
{{- end }}

{{- /* The settings that the check before an upgrade shares with the nodes. */ -}}
{{- define "redoubt.serverArgs" -}}
- server
- --config=/conf/redoubt.conf
- --shutdown-quorum-timeout={{ include "redoubt.stopTimeout" . }}
{{- with (.Values.zones).leaders }}
- --leader-zones={{ join "," . }}
{{- end }}
{{- if (.Values.archive).url }}
{{- range $name, $value := pick .Values.archive "url" "interval" "retention" "recipient" }}
{{- if ne (toString $value) "" }}
- {{ printf "--archive-%s=%v" $name $value | quote }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- /* How a pod reaches the archive: the first goes into its spec, the others into its container and its volumes. */ -}}
{{- define "redoubt.archiveAccount" -}}
{{- with (.Values.archive).serviceAccount }}
serviceAccountName: {{ . }}
{{- end }}
{{- end }}

{{- define "redoubt.archiveMount" -}}
{{- if (.Values.archive).claim }}
  - {name: archive, mountPath: /archive}
{{- end }}
{{- with (.Values.archive).secret }}
envFrom:
  - secretRef: {name: {{ . }}}
{{- end }}
{{- end }}

{{- define "redoubt.archiveVolume" -}}
{{- with (.Values.archive).claim }}
  - {name: archive, persistentVolumeClaim: {claimName: {{ . }}}}
{{- end }}
{{- end }}

{{- /* A change to this template restarts the pods, so it depends neither on their number nor on the passwords. */ -}}
{{- define "redoubt.pod" -}}
{{- $zones := .Values.zones | default dict }}
{{- $zoneKey := $zones.key | default "topology.kubernetes.io/zone" -}}
metadata:
  labels: {{- include "redoubt.labels" . | nindent 4 }}
  annotations:
    checksum/config: {{ include "redoubt.conf" . | sha256sum }}
spec:
  automountServiceAccountToken: false
  enableServiceLinks: false
  {{- with include "redoubt.archiveAccount" . }}{{ trimPrefix "\n" . | nindent 2 }}{{ end }}
  # Adds 5 s of preStop, 5 s for the leadership transfer and 10 s for in-flight commands, plus a margin.
  terminationGracePeriodSeconds: {{ include "redoubt.stopTimeout" . | add 40 }}
  securityContext:
    runAsNonRoot: true
    runAsUser: 65532
    runAsGroup: 65532
    fsGroup: 65532
    fsGroupChangePolicy: OnRootMismatch
    seccompProfile: {type: RuntimeDefault}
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
  affinity:
    podAntiAffinity:
      {{- if eq .Values.spread "required" }}
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: {{- include "redoubt.selector" . | nindent 14 }}
      {{- end }}
      # The scheduler weighs a preferred spread against the hosts' free capacity. These terms tip the balance.
      preferredDuringSchedulingIgnoredDuringExecution:
        {{- range list "kubernetes.io/hostname" $zoneKey }}
        - weight: 100
          podAffinityTerm:
            topologyKey: {{ . }}
            labelSelector:
              matchLabels: {{- include "redoubt.selector" $ | nindent 16 }}
        {{- end }}
  containers:
    - name: redoubt
      {{- include "redoubt.image" . | nindent 6 }}
      args:
        {{- include "redoubt.serverArgs" . | nindent 8 }}
        - --config-dir=/settings
        - --node-id=$(POD_NAME)
        - --zone=$(ZONE)
        - --resp-advertise=$(POD_NAME).{{ include "redoubt.nodes" . }}:6379
        - --raft-advertise=$(POD_NAME).{{ include "redoubt.nodes" . }}:7379
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        # It is empty unless Kubernetes copies this label from the host to the pod.
        - name: ZONE
          valueFrom: {fieldRef: {fieldPath: "metadata.labels['{{ $zoneKey }}']"}}
        # The CLI reads this variable: kubectl exec POD -- /redoubt cluster status
        - {name: REDOUBT_PASSWORD_FILE, value: /settings/requirepass}
      ports:
        - {name: redis, containerPort: 6379}
        - {name: nodes, containerPort: 7379}
        - {name: sentinel, containerPort: 26379}
        - {name: http, containerPort: 8080}
      # The leader is ready, and so is a follower that has caught up and is in contact with it.
      readinessProbe:
        httpGet: {path: /readyz, port: http}
        periodSeconds: 2
        failureThreshold: 2
      # Only a node that needs a restart fails this check. Startup allows time to load a large snapshot.
      startupProbe:
        httpGet: {path: /healthz, port: http}
        periodSeconds: 2
        failureThreshold: 1800
        terminationGracePeriodSeconds: 40
      livenessProbe:
        httpGet: {path: /healthz, port: http}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
        terminationGracePeriodSeconds: 40
      lifecycle:
        # Give the services time to stop routing clients here. On the SIGTERM that follows, the node waits until the
        # others have a majority without it, transfers leadership, answers in-flight commands and exits.
        preStop:
          sleep: {seconds: 5}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /data}
        - {name: conf, mountPath: /conf, readOnly: true}
        - {name: settings, mountPath: /settings, readOnly: true}
        {{- if .Values.tls.secret }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
      {{- with include "redoubt.archiveMount" . }}{{ trimPrefix "\n" . | nindent 6 }}{{ end }}
  volumes:
    - name: conf
      configMap: {name: {{ include "redoubt.name" . }}}
    # The node applies changes to these files without a restart.
    - name: settings
      projected:
        sources:
          - secret:
              name: {{ include "redoubt.secret" . }}
              items: [{key: password, path: requirepass}, {key: node-secret, path: masterauth}]
          - configMap:
              name: {{ include "redoubt.name" . }}
              items: [{key: cluster-size, path: cluster-size}]
    {{- if .Values.tls.secret }}
    - name: tls
      secret: {secretName: {{ .Values.tls.secret }}}
    {{- end }}
  {{- with include "redoubt.archiveVolume" . }}{{ trimPrefix "\n" . | nindent 2 }}{{ end }}
{{- end }}
