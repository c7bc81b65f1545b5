{{- /* No shard's selector matches these labels. */ -}}
{{- define "redoubt.jobLabels" -}}
app.kubernetes.io/name: redoubt-job
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- /* The annotations of a hook, given its event and weight. Helm prints the log of one that fails. */ -}}
{{- define "redoubt.hook" -}}
helm.sh/hook: {{ first . }}
helm.sh/hook-weight: "{{ last . }}"
helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
helm.sh/hook-output-log-policy: hook-failed
{{- end }}

{{- /* The common part of the jobs' pod specs. It ends inside the list of volumes. */ -}}
{{- define "redoubt.jobPod" -}}
restartPolicy: Never
automountServiceAccountToken: false
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
volumes:
  - {name: tmp, emptyDir: {}}
  {{- with .Values.tls.secret }}
  - {name: tls, secret: {secretName: {{ . }}}}
  {{- end }}
{{- end }}

{{- /*
A container that runs the CLI, given the context and the arguments. It asks the first shard's nodes, or the host in
.Host. It ends inside the list of mounts.
*/ -}}
{{- define "redoubt.cli" -}}
{{- $args := rest . }}
{{- with first . -}}
{{ include "redoubt.image" . }}
args: {{- toYaml $args | nindent 2 }}
  - --addr={{ .Host | default (include "redoubt.nodes" .) }}:6379
  {{- if .Values.tls.secret }}
  - --tls
  - --cacert=/tls/ca.crt
  - --cert=/tls/tls.crt
  - --key=/tls/tls.key
  {{- end }}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  - name: REDOUBT_PASSWORD
    valueFrom: {secretKeyRef: {name: {{ include "redoubt.secret" . }}, key: password}}
resources: {{ .Resources | default (dict "requests" (dict "cpu" "50m" "memory" "64Mi")) | toJson }}
terminationMessagePolicy: FallbackToLogsOnError
volumeMounts:
  - {name: tmp, mountPath: /tmp}
  {{- if .Values.tls.secret }}
  - {name: tls, mountPath: /tls, readOnly: true}
  {{- end }}
{{- end }}
{{- end }}

{{- /* The containers that join the shards and spread the slots, in that order. */ -}}
{{- define "redoubt.addShard" -}}
{{- $add := list . "cluster" "add-shard" "--yes" }}
{{- range untilStep 2 (int (add1 .Values.shards)) 1 }}
{{- $add = append $add (printf "%s:6379" (include "redoubt.nodes" (set (pick $ "Values" "Release") "Shard" .))) }}
{{- end -}}
- name: add-shard
  {{- include "redoubt.cli" $add | nindent 2 }}
{{- end }}

{{- define "redoubt.rebalance" -}}
{{- $by := print "--by=" (.Values.rebalance | default "slots") -}}
- name: rebalance
  {{- include "redoubt.cli" (list . "cluster" "rebalance" "--yes" $by) | nindent 2 }}
{{- end }}

{{- define "redoubt.check" -}}
{{- $voters := print "--voters=" .Values.nodes }}{{ $shards := print "--shards=" (include "redoubt.shards" .) -}}
- name: check
  {{- include "redoubt.cli" (list . "cluster" "check" $voters $shards (print "--patience=" .Patience)) | nindent 2 }}
{{- end }}
