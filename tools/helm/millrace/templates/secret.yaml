{{- if gt (int .Values.nodes) 1 }}
{{- $name := include "millrace.secret" . }}
{{- $secret := lookup "v1" "Secret" .Release.Namespace $name | dig "data" "secret" "" }}
{{- range $pod, $live := include "millrace.livePods" . | fromJson }}
  {{- $used := lookup "v1" "Secret" $.Release.Namespace $live.secret | dig "data" "secret" "" }}
  {{- if and $used (ne $used $secret) (or $live.ready (not $secret)) }}
    {{- fail (printf "pod %s uses the cluster secret %s and would refuse nodes with another one: keep it, or copy its key \"secret\" to %s first" $pod $live.secret $name) }}
  {{- end }}
{{- end }}
{{- if not .Values.clusterSecret }}
{{- /* A list is not empty even if it has no items, unless there is no cluster to ask. */}}
{{- if not (or $secret (lookup "v1" "Secret" .Release.Namespace "")) }}
  {{- fail (printf "set clusterSecret to the name of a secret with the key \"secret\". Without access to the cluster (helm template, Argo CD, --dry-run=client) the chart would make another secret each time, and the nodes would refuse each other. For a new cluster: kubectl create secret generic NAME --from-literal=secret=$(openssl rand -hex 24). For a running one, copy the secret %s" $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations: {helm.sh/resource-policy: keep}
data:
  secret: {{ $secret | default (randAlphaNum 48 | b64enc) }}
{{- end }}
{{- end }}
