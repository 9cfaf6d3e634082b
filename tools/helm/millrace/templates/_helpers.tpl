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

{{- /* "true" or empty. A template takes any text for true, so the quoted "false" of Argo CD or Terraform would leave the cluster open. */ -}}
{{- define "millrace.keepPlaintext" -}}
{{- $value := toString .Values.secure.keepPlaintext | lower }}
{{- if has $value (list "true" "yes" "on" "1") }}true
{{- else if not (has $value (list "false" "no" "off" "0" "" "<nil>")) }}{{ fail "secure.keepPlaintext must be true or false" }}
{{- end }}
{{- end }}

{{- /* How far the nodes are protected: open, both (the step between the two others) or secure. */ -}}
{{- define "millrace.protection" -}}
{{- if not .Values.secure.certificates }}open{{ else if include "millrace.keepPlaintext" . }}both{{ else }}secure{{ end }}
{{- end }}

{{- define "millrace.securePort" -}}
{{ .Values.secure.port | default 9092 | int }}
{{- end }}

{{- /* The ports for clients, by name. A name always means the same number, because pods of two revisions serve side by side. */ -}}
{{- define "millrace.clientPorts" -}}
{{- $protection := include "millrace.protection" . }}
{{- $ports := include "millrace.ownListeners" . | fromYaml | values }}
{{- if ne $protection "secure" }}{{ $ports = append $ports "9092" }}{{ end }}
{{- if ne $protection "open" }}{{ $ports = append $ports (include "millrace.securePort" .) }}{{ end }}
{{- range uniq $ports }}
{{ eq . "9092" | ternary "kafka" (print "kafka-" .) }}: {{ . }}
{{- end }}
{{- end }}

{{- /* The files that `millrace cert create --host '*.NAME-nodes.NAMESPACE.svc'` makes, without .pem and .cluster.pem. */ -}}
{{- define "millrace.certificate" -}}
any.{{ include "millrace.name" . }}-nodes.{{ .Release.Namespace }}.svc
{{- end }}

{{- /* The id of the nodes' user and group; empty if the platform assigns them. */ -}}
{{- define "millrace.userId" -}}
{{- $id := toJson .Values.userId | trimAll "\"" }}
{{- if has $id (list "null" "") }}65532
{{- else if regexMatch "^[1-9][0-9]*$" $id }}{{ $id }}
{{- else if ne $id "auto" }}{{ fail "userId must be a number above 0, or auto" }}
{{- end }}
{{- end }}

{{- /* The bytes of a quantity such as 100Gi; empty for rarer notations. */ -}}
{{- define "millrace.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $number := regexFind "^[0-9]+(\\.[0-9]+)?" (toString .) }}
{{- with and $number (get $units (trimPrefix $number (toString .))) }}{{ mulf $number . | ceil | printf "%.0f" }}{{ end }}
{{- end }}

{{- /* A warning about the values that the chart ignores; empty if there are none. It is no refusal, because earlier charts
accepted them. global and enabled are for a parent chart. */ -}}
{{- define "millrace.unknownValues" -}}
{{- $sections := dict
  "image" (list "repository" "tag" "pullPolicy")
  "secure" (list "certificates" "adminPassword" "metricsToken" "port" "keepPlaintext")
  "external" (list "type" "host" "hosts" "port" "firstNodePort" "annotations" "spec")
  "serviceAccount" (list "create" "name" "annotations")
  "podMonitor" (list "enabled" "labels")
  "storage" (list "size" "className")
  "networkPolicy" (list "enabled" "adminFrom") }}
{{- $others := list "nodes" "growFrom" "extraNodes" "bootstrap" "stopWaitSeconds" "imagePullSecrets" "config" "resources" "clusterSecret" "userId"
  "seccompProfile" "extraEnv" "extraVolumes" "extraVolumeMounts" "nodeSelector" "affinity" "tolerations" "topologyKey" "global" "enabled" }}
{{- $unknown := list }}
{{- range $name, $value := .Values }}
  {{- if and (hasKey $sections $name) (or (kindIs "map" $value) (not $value)) }}
    {{- range $key, $inner := $value | default dict }}
      {{- if not (or (has $key (get $sections $name)) (kindIs "invalid" $inner)) }}{{ $unknown = append $unknown (printf "%s.%s" $name $key | quote) }}{{ end }}
    {{- end }}
  {{- else if not (or (has $name $others) (kindIs "invalid" $value)) }}
    {{- $unknown = append $unknown (quote $name) }}
  {{- end }}
{{- end }}
{{- with $unknown }}WARNING: the chart ignores the unknown values {{ join ", " . }}. helm show values lists those that it has.{{ end }}
{{- end }}
