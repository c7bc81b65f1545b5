{{- if not (include "redoubt.forced" .) }}
{{- /* These stand for what only a node's pod has: a secret, an address, and a volume that may hold the log. */}}
{{- $standIns := list "--masterauth=only-for-this-check" "--raft-advertise=localhost:7379" "--logfile=stdout" }}
{{- $step := dict "name" "check-config" "args" (concat (include "redoubt.serverArgs" . | fromYamlArray) $standIns (list "--check-config")) }}
{{- /* The ConfigMap still has the old settings, so the new ones come from an annotation. */}}
{{- $file := dict "path" "redoubt.conf" "fieldRef" (dict "fieldPath" "metadata.annotations['redoubt.conf']") }}
{{- $volume := dict "name" "conf" "mountPath" "/conf" "readOnly" true "downwardAPI" (dict "items" (list $file)) }}
{{- $volumes := prepend (include "redoubt.peerVolume" . | fromYamlArray) $volume }}
{{- $conf := dict "redoubt.conf" (include "redoubt.conf" .) }}
{{- $pod := include "redoubt.jobPod" (dict "context" . "steps" (list $step) "addr" "none" "beforeUpgrade" true "volumes" $volumes "annotations" $conf) }}
{{- $suffix := include "redoubt.hookSuffix" (list . $pod) }}
# Has the new image read the new settings before any pod gets either.
apiVersion: batch/v1
kind: Job
{{ include "redoubt.jobMetadata" (list . (print "preflight" $suffix) (include "redoubt.hook" (list "pre-upgrade" 0))) }}
spec:
  backoffLimit: 0
  {{- if $suffix }}
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- /* Only a new image needs the second check, and an image of 1.2.0 lacks the flag. */}}
{{- $image := include "redoubt.image" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace (include "redoubt.name" .) }}
{{- $running := dig "spec" "template" "spec" "containers" (list dict) $live | first }}
{{- if and (ne $image ($running.image | default "")) (not (regexMatch `:v?1\.2\.` $image)) }}
{{- $step = dict "name" "check-upgrade" "args" (list "cluster" "check" "--upgrade") }}
{{- $pod = include "redoubt.jobPod" (dict "context" . "steps" (list $step) "beforeUpgrade" true "mayLackLogin" true) }}
{{- $suffix = include "redoubt.hookSuffix" (list . $pod) }}
---
# Asks the running nodes whether the new image can replace them one by one.
apiVersion: batch/v1
kind: Job
{{ include "redoubt.jobMetadata" (list . (print "upgrade" $suffix) (include "redoubt.hook" (list "pre-upgrade" 0))) }}
spec:
  backoffLimit: 0
  {{- if $suffix }}
  ttlSecondsAfterFinished: 86400
  {{- end }}
  template: {{- $pod | nindent 4 }}
{{- end }}
{{- end }}
