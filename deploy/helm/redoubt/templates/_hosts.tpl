{{- /*
A host that has a majority of a shard's pods takes the shard down with it, and with local volumes acknowledged writes
too. So each pod demands a host of its own (docs/adr/0054).

A volume may be tied to its host. If two such volumes share one, that demand leaves a pod pending for good. So a shard
that exists without the demand gets it only once its pods are seen on separate hosts.
*/ -}}

{{- /* Is not empty if the values leave the choice to the chart. "preferred" does, since it was the default in 1.2.0. */ -}}
{{- define "redoubt.choosesHosts" -}}
{{ if not (or .Values.allowMajorityOnOneHost (eq (.Values.spread | default "") "required")) }}yes{{ end }}
{{- end }}

{{- /* Is not empty if each pod of the shard demands a host of its own. Such pods have the label redoubt/own-host. */ -}}
{{- define "redoubt.ownHosts" -}}
{{- if include "redoubt.choosesHosts" . }}
  {{- $hasDemand := include "redoubt.installedPod" . | fromJson | dig "metadata" "labels" "redoubt/own-host" "" }}
  {{- if or $hasDemand (not (include "redoubt.mayShareHost" .)) }}yes{{ end }}
{{- else if not .Values.allowMajorityOnOneHost }}yes{{ end }}
{{- end }}

{{- /*
Is not empty unless each volume of the shard is known to be on another host. The claims that a lower "nodes" or an
uninstalled release has left count too. Hosts and volumes are not read, because Helm's user may have only a namespace.
*/ -}}
{{- define "redoubt.mayShareHost" -}}
{{- $name := include "redoubt.name" . }}{{ $hosts := list }}
{{- range (lookup "v1" "PersistentVolumeClaim" .Release.Namespace "").items }}
  {{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name }}
    {{- $host := lookup "v1" "Pod" $.Release.Namespace (trimPrefix "data-" .metadata.name) | dig "spec" "nodeName" "" }}
    {{- $host = $host | default (dig "metadata" "annotations" "volume.kubernetes.io/selected-node" "" .) }}
    {{- if or $host .spec.volumeName }}{{ $hosts = append $hosts $host }}{{ end }}
  {{- end }}
{{- end }}
{{- if and (gt (len $hosts) 1) (ne (len $hosts) (compact $hosts | uniq | len)) }}yes{{ end }}
{{- end }}
