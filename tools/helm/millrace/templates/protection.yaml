{{- /* Nodes with and without TLS on the cluster port cannot reach each other. An update from one to the other would stop at its first pod. */}}
{{- $protection := include "millrace.protection" . }}
{{- $port := include "millrace.securePort" . | int }}
{{- if or (lt $port 1024) (gt $port 65535) (has $port (list 9192 9644)) }}{{ fail "secure.port must be from 1024 to 65535, and neither 9192 nor 9644" }}{{ end }}
{{- range $name, $_ := omit .Values.secure "certificates" "adminPassword" "metricsToken" "port" "keepPlaintext" }}
  {{- if not $.Values.secure.certificates }}{{ fail (printf "secure.%s is not a value of this chart, and without secure.certificates the cluster is open" $name) }}{{ end }}
{{- end }}
{{- if and (include "millrace.keepPlaintext" .) (not .Values.secure.certificates) }}{{ fail "secure.keepPlaintext needs secure.certificates" }}{{ end }}
{{- if eq $protection "both" }}
  {{- if eq $port 9092 }}{{ fail "secure.keepPlaintext keeps PLAINTEXT on 9092: set secure.port to another port, such as 9093" }}{{ end }}
  {{- $file := printf "%s.cluster.pem" (include "millrace.certificate" .) }}
  {{- with lookup "v1" "Secret" .Release.Namespace .Values.secure.certificates }}
    {{- if not (dig "data" $file "" .) }}{{ fail (printf "secret %s lacks %s: give millrace cert create the name with the * as its first --host" .metadata.name $file) }}{{ end }}
  {{- end }}
{{- else if gt (int .Values.nodes) 1 }}
  {{- range $pod, $live := include "millrace.livePods" . | fromJson }}
    {{- if not (has $live.protection (list $protection "both")) }}
      {{- fail (printf "pod %s is %s and could not reach nodes that are %s. Upgrade with secure.certificates, secure.keepPlaintext=true and secure.port=9093 first, and wait until all pods are replaced (docs/kubernetes.md)" $pod $live.protection $protection) }}
    {{- end }}
  {{- end }}
# Where the chart cannot see the pods, the API server refuses the change in one step, because this object cannot be changed.
# The step with secure.keepPlaintext deletes it. Argo CD applies it before the StatefulSets.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "millrace.name" . }}-upgrade-with-secure.keep-plaintext-first
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
immutable: true
data:
  protection: {{ $protection }}
{{- end }}
