{{- /*
Refuses an upgrade that would take the majority away. The pods would delay their stop as well, but only for stopTimeout,
and without a word to the person who runs Helm.
*/ -}}
{{- define "redoubt.checkPods" -}}
{{- $name := include "redoubt.name" . }}
{{- $live := lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
{{- $replicas := dig "spec" "replicas" 0 $live | int }}
{{- $nodes := int .Values.nodes }}{{ $shrinks := and (lt 0 $nodes) (lt $nodes $replicas) }}
{{- /* The controller replaces the highest pod first and waits for it, so only a gap below a ready pod matters. */}}
{{- $ready := 0 }}{{ $readyKept := 0 }}{{ $down := list }}{{ $gaps := list }}
{{- range until $replicas }}
  {{- $podName := printf "%s-%d" $name . }}
  {{- $pod := lookup "v1" "Pod" $.Release.Namespace $podName }}
  {{- $up := false }}
  {{- range dig "status" "conditions" list $pod }}
    {{- $up = or $up (and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp)) }}
  {{- end }}
  {{- if $up }}{{ $ready = add1 $ready }}{{ $gaps = $down }}{{ else }}{{ $down = append $down $podName }}{{ end }}
  {{- if lt . $nodes }}{{ $readyKept = $ready }}{{ end }}
  {{- if and $pod $shrinks }}
    {{- $args := list }}{{ range $pod.spec.containers }}{{ $args = concat $args (.args | default list) }}{{ end }}
    {{- if not (has "--config-dir=/settings" $args) }}
      {{- fail (printf "%s is from a chart that cannot scale down safely. Upgrade with nodes=%d first, and lower it once all pods are replaced" $podName $replicas) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if and $shrinks (le $readyKept (div $nodes 2)) }}
  {{- fail (printf "with nodes=%d, %s would have no majority because these pods are not ready: %s" $nodes $name (join ", " $down)) }}
{{- end }}
{{- $restarts := ne (dig "metadata" "annotations" "checksum/pod" "" $live) (include "redoubt.pod" . | sha256sum) }}
{{- $quorum := div $replicas 2 | add1 }}
{{- if and $restarts $gaps (ge $ready $quorum) (le (sub $replicas (len $gaps)) $quorum) }}
  {{- fail (printf "this upgrade restarts the pods of %s, and would take the majority away because these are not ready: %s. Wait for them. If this upgrade is their cure, pass --set force=%d and then delete them" $name (join ", " $gaps) .Release.Revision) }}
{{- end }}
{{- end }}

{{- /* Refuses values that would not do what they seem to do to an installed release. */ -}}
{{- define "redoubt.checkValues" -}}
{{- $name := include "redoubt.name" . }}
{{- $installed := (include "redoubt.installedContainer" . | fromJson).image | default "" }}
{{- with .Values.image.digest }}
  {{- $tag := include "redoubt.text" $.Values.image.tag }}
  {{- if and $tag (hasSuffix (print "@" .) $installed) (not (hasSuffix (printf ":%s@%s" $tag .) $installed)) }}
    {{- fail "image.tag has changed, but image.digest has not, and it alone chooses the image. Set both, or image.digest=null" }}
  {{- end }}
{{- end }}
{{- if and .Release.IsUpgrade (not (lookup "apps/v1" "StatefulSet" .Release.Namespace $name)) }}
  {{- range (lookup "apps/v1" "StatefulSet" .Release.Namespace "").items }}
    {{- $notes := .metadata.annotations | default dict }}
    {{- $ours := and (eq (dig "metadata" "labels" "app.kubernetes.io/name" "" .) "redoubt") (eq (get $notes "meta.helm.sh/release-name") $.Release.Name) }}
    {{- if and $ours (eq (get $notes "redoubt/chart" | default "redoubt") $.Chart.Name) }}
      {{- fail (printf "this upgrade renames %s to %s, which would be a new, empty cluster. Keep the name, or pass --set force=%d" .metadata.name $name $.Release.Revision) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}

{{- /*
Deals with the changes that a StatefulSet cannot carry out. Its controller replaces one pod and waits until that is
ready, which never happens while the others are broken, as after an install with a wrong image. And the template of its
claims is immutable. If no pod is ready there is nothing to interrupt, so a hook deletes the StatefulSet and the upgrade
creates it again on the same claims.
*/ -}}
{{- define "redoubt.replaceIfStuck" -}}
{{- $name := include "redoubt.name" . }}{{ $namespace := .Release.Namespace }}
{{- $live := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- if and .Release.IsUpgrade $live.spec $live.spec.volumeClaimTemplates }}
  {{- $claims := (first $live.spec.volumeClaimTemplates).spec }}
  {{- $resized := ne (include "redoubt.bytes" $claims.resources.requests.storage) (include "redoubt.bytes" .Values.storage.size) }}
  {{- $otherClass := ne ($claims.storageClassName | default "") (include "redoubt.storageClass" . | trimPrefix "-") }}
  {{- $otherStorage := or $resized $otherClass }}
  {{- $otherPods := ne (dig "metadata" "annotations" "checksum/pod" "" $live) (include "redoubt.pod" . | sha256sum) }}
  {{- $halfway := lt (dig "status" "updatedReplicas" 0 $live | int) (dig "status" "replicas" 0 $live | int) }}

  {{- $ready := false }}
  {{- range until (int $live.spec.replicas) }}
    {{- range dig "status" "conditions" list (lookup "v1" "Pod" $namespace (printf "%s-%d" $name .)) }}
      {{- $ready = or $ready (and (eq .type "Ready") (eq .status "True")) }}
    {{- end }}
  {{- end }}
  {{- if and $ready $otherClass (not .Values.storage.className) (include "redoubt.storageClass" .) }}
    {{- fail (printf "the global storage class differs from that of %s, which cannot change. Set ignoreGlobal=true, or set storage.className to the present class" $name) }}
  {{- end }}
  {{- if and $ready $otherStorage }}
    {{- fail (printf "the storage of a StatefulSet cannot change. Resize its claims, run \"kubectl -n %s delete statefulset %s --cascade=orphan\", which keeps the pods, and repeat this upgrade" $namespace $name) }}
  {{- end }}

  {{- /*
  Claims of a wrong class or size never get a volume, and would keep the new pods pending too. No hook may delete them:
  it runs some time after this look, when they may be bound and hold writes.
  */}}
  {{- $unbound := list }}{{ $bound := false }}
  {{- if $otherStorage }}
    {{- range (lookup "v1" "PersistentVolumeClaim" $namespace "").items }}
      {{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name }}
        {{- $unbound = append $unbound .metadata.name }}{{ $bound = or $bound (not (empty .spec.volumeName)) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- if and $unbound (not $bound) }}
    {{- include "redoubt.checkKeepsClaims" $live }}
    {{- $claimNames := join " " $unbound }}{{ $kubectl := print "kubectl -n " $namespace }}
    {{- fail (printf "the storage of a StatefulSet cannot change, and this chart does not delete its claims. Run \"%s delete statefulset %s --cascade=foreground\". If \"%s get pvc %s\" then shows all as Pending, they hold no data: run \"%s delete pvc %s\". Then repeat this upgrade" $kubectl $name $kubectl $claimNames $kubectl $claimNames) }}
  {{- end }}

  {{- $stuck := and $live.spec.replicas (or $otherPods $halfway) }}
  {{- if and (not $ready) (or $otherStorage $stuck) }}
    {{- include "redoubt.checkKeepsClaims" $live }}
    {{- include "redoubt.deletedStatefulSet" (list 2 $name) }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Refuses to delete a StatefulSet, given as it is installed, that somebody has set to take its claims with it. */ -}}
{{- define "redoubt.checkKeepsClaims" -}}
{{- if eq (dig "spec" "persistentVolumeClaimRetentionPolicy" "whenDeleted" "" .) "Delete" }}
  {{- fail (printf "this upgrade deletes the StatefulSet %s, whose claims would go with it. Set its persistentVolumeClaimRetentionPolicy.whenDeleted to Retain, and repeat this upgrade" .metadata.name) }}
{{- end }}
{{- end }}
