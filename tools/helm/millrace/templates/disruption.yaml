# One node at a time: acks=all needs two in-sync replicas of three.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "millrace.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: kafka
        {{- range $name, $_ := omit (include "millrace.clientPorts" . | fromYaml) "kafka" }}
        - port: {{ $name }}
        {{- end }}
        {{- if include "millrace.external" . }}
        - port: external
        {{- end }}
    - from:
        - podSelector:
            matchLabels: {{- include "millrace.selector" . | nindent 14 }}
      ports: [{port: cluster}, {port: admin}]
    {{- with .Values.networkPolicy.adminFrom }}
    - from: {{- toYaml . | nindent 8 }}
      ports: [{port: admin}]
    {{- end }}
{{- end }}
