{{- /* `helm upgrade --reuse-values` does not add the defaults of a newer chart, so every value that the chart of 0.2.0 lacks
must work when it is missing. */ -}}

{{- define "millrace.name" -}}
{{- if contains .Chart.Name .Release.Name }}{{ .Release.Name | trunc 50 | trimSuffix "-" }}{{ else }}{{ printf "%s-%s" .Release.Name .Chart.Name | trunc 50 | trimSuffix "-" }}{{ end }}
{{- end }}

{{- define "millrace.selector" -}}
app.kubernetes.io/name: {{ .Chart.Name }}
app.kubernetes.io/instance: {{ .Release.Name }}
{{- end }}

{{- define "millrace.labels" -}}
{{ include "millrace.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version }}
{{- end }}

{{- define "millrace.secret" -}}
{{ .Values.clusterSecret | default (printf "%s-cluster" (include "millrace.name" .)) }}
{{- end }}

{{- /* The service account of the nodes; empty for the default of the namespace. */ -}}
{{- define "millrace.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{ $account.name | default (ternary (include "millrace.name" .) "" (eq (toString $account.create) "true")) }}
{{- end }}

{{- /* The nodes with a vote, as every node is told: ID@HOST:PORT, separated by commas. */ -}}
{{- define "millrace.peers" -}}
{{- $name := include "millrace.name" . -}}
{{- $peers := list -}}
{{- range $i := until (int .Values.nodes) -}}
{{- $peers = append $peers (printf "%d@%s-%d.%s-nodes.%s.svc:9192" $i $name $i $name $.Release.Namespace) -}}
{{- end -}}
{{- join "," $peers -}}
{{- end }}

{{- /* How far the nodes are protected: open, both (the step between the two others) or secure. */ -}}
{{- define "millrace.protection" -}}
{{- if not .Values.secure.certificates }}open{{ else if .Values.secure.keepPlaintext }}both{{ else }}secure{{ end }}
{{- end }}

{{- define "millrace.securePort" -}}
{{ .Values.secure.port | default 9092 | int }}
{{- end }}

{{- /* The ports for clients, by name. A name always means the same number, because pods of two revisions serve side by side. */ -}}
{{- define "millrace.clientPorts" -}}
{{- $protection := include "millrace.protection" . }}
{{- $port := include "millrace.securePort" . }}
{{- if or (ne $protection "secure") (eq $port "9092") }}
kafka: 9092
{{- end }}
{{- if and (ne $protection "open") (ne $port "9092") }}
kafka-{{ $port }}: {{ $port }}
{{- end }}
{{- end }}

{{- /* The files that `millrace cert create --host '*.NAME-nodes.NAMESPACE.svc'` makes, without .pem and .cluster.pem. */ -}}
{{- define "millrace.certificate" -}}
any.{{ include "millrace.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- /* Puts the settings of the dictionary .from into .into, under their whole names. --set makes nested dictionaries of a name
with dots, and YAML reads off as false. */ -}}
{{- define "millrace.flatten" -}}
{{- range $key, $value := .from }}
  {{- $name := print $.prefix $key }}
  {{- if kindIs "map" $value }}{{ include "millrace.flatten" (dict "from" $value "into" $.into "prefix" (print $name ".")) }}
  {{- else if kindIs "slice" $value }}{{ $_ := set $.into $name (join "," $value) }}
  {{- else if and (eq $name "millrace.balance.mode") (eq (toString $value) "false") }}{{ $_ := set $.into $name "off" }}
  {{- else }}{{ $_ := set $.into $name $value }}
  {{- end }}
{{- end }}
{{- end }}

{{- /* Lines of a configuration file, from a dictionary. Helm reads all numbers as floating-point ones; JSON writes large ones out. */ -}}
{{- define "millrace.properties" -}}
# Made by the chart from its value "config".
{{- range $name, $value := . }}
{{ $name }}={{ if kindIs "string" $value }}{{ $value }}{{ else }}{{ toJson $value }}{{ end }}
{{- end }}
{{- end }}
