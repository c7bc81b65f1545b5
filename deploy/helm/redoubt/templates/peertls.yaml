{{- /*
The certificate with which the nodes encrypt the peer port. They prove themselves with masterauth and verify no
certificate (docs/adr/0095), so it needs neither names nor a renewal.

It is a hook, because Helm neither changes nor deletes a hook's object at an upgrade, a rollback or an uninstallation.
Nodes that refuse plain text need it for as long as their volumes exist.
*/ -}}
{{- $name := include "redoubt.peerSecret" . }}
{{- if and $name (not .Values.tls.peerSecret) (not (lookup "v1" "Secret" .Release.Namespace $name)) }}
{{- $cert := genSelfSignedCertWithKey (include "redoubt.name" .) nil nil 36500 (genPrivateKey "ecdsa") }}
{{- /* Without a policy, Helm would first delete a Secret of this name that has appeared since the lookup. */}}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "hook-failed" }}
{{- /* The check of the settings reads the certificate, so it must come later. */}}
{{- $_ := set $hook "helm.sh/hook-weight" "-1" }}
apiVersion: v1
kind: Secret
{{ include "redoubt.metadata" (dict "context" . "name" $name "annotations" $hook) }}
type: kubernetes.io/tls
data:
  tls.crt: {{ b64enc $cert.Cert }}
  tls.key: {{ b64enc $cert.Key }}
{{- end }}
