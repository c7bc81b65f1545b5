{{- $context := set (pick . "Values" "Release" "Chart") "Patience" "2m" }}
{{- if not .Values.tls.secret }}{{/* Which of the Service's names a certificate covers is up to the user. */}}
{{- $_ := set $context "Host" (printf "%s.%s.svc.%s" (include "redoubt.name" .) .Release.Namespace .Values.clusterDomain) }}
{{- end }}
# For "helm test": all nodes are healthy, and a write through the Service is acknowledged.
apiVersion: v1
kind: Pod
metadata:
  name: {{ include "redoubt.prefix" . }}-test
  labels: {{- include "redoubt.jobLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: test
    helm.sh/hook-output-log-policy: hook-failed
spec:
  {{- include "redoubt.jobPod" . | nindent 2 }}
  containers: {{- include "redoubt.check" $context | nindent 4 }}
