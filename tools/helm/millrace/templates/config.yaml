{{- $bootstrap := include "millrace.bootstrap" . }}
{{- $port := include "millrace.securePort" . }}
{{- $config := dict }}
{{- include "millrace.flatten" (dict "from" .Values.config "into" $config "prefix" "") }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "millrace.name" . }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
data:
  bootstrap: {{ quote $bootstrap }}
  join: {{ eq $bootstrap "false" | quote }}
  {{- if and .Values.secure.certificates (ne $port "9092") }}
  {{- $listeners := dict
    "listeners" (printf "PLAINTEXT://0.0.0.0:9092,SASL_SSL://0.0.0.0:%s" $port)
    "advertised.listeners" (printf "PLAINTEXT://${pod:POD_HOST}:9092,SASL_SSL://${pod:POD_HOST}:%s" $port)
    "config.providers.pod.class" "org.apache.kafka.common.config.provider.EnvVarConfigProvider" }}
  {{- $defaults := dict "config.providers" "pod" "sasl.enabled.mechanisms" "SCRAM-SHA-256,SCRAM-SHA-512" }}
  {{- if not (keys $config | join " " | regexMatch "ssl\\.keystore\\.(location|key)") }}
  {{- $_ := merge $defaults (dict "ssl.keystore.type" "PEM" "ssl.keystore.location" (printf "/etc/millrace/certs/%s.pem" (include "millrace.certificate" .))) }}
  {{- end }}
  # For secure.keepPlaintext. It stays afterwards, because a pod that is not replaced yet may restart.
  both.properties: |
    {{- include "millrace.properties" (merge $listeners $config $defaults) | nindent 4 }}
  {{- end }}
  server.properties: |
    {{- include "millrace.properties" $config | nindent 4 }}
