{{- $name := include "millrace.name" . }}
{{- $bootstrap := include "millrace.bootstrap" . }}
{{- with include "millrace.unknownValues" . }}
# {{ . }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}
  labels: {{- include "millrace.labels" . | nindent 4 }}
data:
  bootstrap: {{ quote $bootstrap }}
  join: {{ eq $bootstrap "false" | quote }}
  {{- with lookup "v1" "ConfigMap" .Release.Namespace $name }}
  {{- if has $name (include "millrace.liveSettings" $ | fromJsonArray) }}
  # Pods of charts up to 0.4.0 read these files, and may restart before they are replaced.
  {{- range $file, $text := omit .data "bootstrap" "join" }}
  {{ $file }}: {{ toJson $text }}
  {{- end }}
  {{- end }}
  {{- else }}
  # Only pods of charts up to 0.4.0 read these files. Without access to the cluster, the chart cannot tell whether any are left.
  server.properties: {{ include "millrace.file" (dict "root" . "protection" "open") | toJson }}
  {{- if and .Values.secure.certificates (ne (include "millrace.securePort" .) "9092") }}
  both.properties: {{ include "millrace.file" (dict "root" . "protection" "both") | toJson }}
  {{- end }}
  {{- end }}
