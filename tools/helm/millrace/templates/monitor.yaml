{{- $monitor := .Values.podMonitor | default dict }}
{{- if $monitor.enabled }}
{{- $token := .Values.secure.metricsToken }}
{{- if and .Values.secure.certificates (not $token) }}{{ fail "podMonitor.enabled needs secure.metricsToken on a secured cluster, or Prometheus gets no lag" }}{{ end }}
# Both pages of metrics, with the labels job and page that the alert rules expect.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- merge (include "millrace.labels" . | fromYaml) ($monitor.labels | default dict) | toYaml | nindent 4 }}
spec:
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  podMetricsEndpoints:
    {{- range $path := list "/metrics" "/metrics/partitions" }}
    - port: admin
      path: {{ $path }}
      {{- with $token }}
      authorization: {type: Bearer, credentials: {name: {{ quote . }}, key: token}}
      {{- end }}
      relabelings:
        - {action: replace, targetLabel: job, replacement: "millrace/{{ $.Release.Namespace }}/{{ $.Release.Name }}"}
        - {action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name]}
        {{- if ne $path "/metrics" }}
        - {action: replace, targetLabel: page, replacement: partitions}
        {{- end }}
    {{- end }}
{{- end }}
