{{- /* The nodes' configuration files. */ -}}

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

{{- /* The ports of the listeners in the value config, as YAML by name; empty unless there are several. A single listener gets its
addresses from variables, and the broker ignores those of Kafka's controller. */ -}}
{{- define "millrace.ownListeners" -}}
{{- $config := dict }}
{{- include "millrace.flatten" (dict "from" .Values.config "into" $config "prefix" "") }}
{{- $ignored := get $config "controller.listener.names" | toString | upper | nospace | splitList "," }}
{{- $ignored = without $ignored (get $config "millrace.controller.listener.name" | toString | upper) }}
{{- $ports := dict }}
{{- range get $config "listeners" | toString | upper | nospace | splitList "," }}
  {{- $name := splitList "://" . | first }}
  {{- $port := regexFind ":[0-9]+$" . | trimPrefix ":" }}
  {{- if and $port (not (has $name $ignored)) }}{{ $_ := set $ports $name $port }}{{ end }}
{{- end }}
{{- if and (gt (len $ports) 1) (ne (include "millrace.protection" .) "both") }}{{ toYaml $ports }}{{ end }}
{{- end }}

{{- /* The configuration file of a node: a dictionary with root, protection and external (the address that outside clients are
told, if there is one). A listener's name always means the same protocol, because the broker requires that of all nodes. */ -}}
{{- define "millrace.file" -}}
{{- $root := .root }}
{{- $config := dict }}
{{- include "millrace.flatten" (dict "from" $root.Values.config "into" $config "prefix" "") }}
{{- $ports := include "millrace.ownListeners" $root | fromYaml }}
{{- $chartsListeners := or (eq .protection "both") .external }}
{{- if $chartsListeners }}
  {{- $ports = dict }}
  {{- if ne .protection "secure" }}{{ $_ := set $ports "PLAINTEXT" "9092" }}{{ end }}
  {{- if ne .protection "open" }}{{ $_ := set $ports "SASL_SSL" (include "millrace.securePort" $root) }}{{ end }}
{{- end }}
{{- $bound := list }}
{{- $told := list }}
{{- $protocols := list }}
{{- range $name, $port := $ports }}
  {{- $bound = append $bound (printf "%s://0.0.0.0:%s" $name $port) }}
  {{- $told = append $told (printf "%s://${pod:POD_HOST}:%s" $name $port) }}
  {{- $protocols = append $protocols (printf "%s:%s" $name $name) }}
{{- end }}
{{- if .external }}
  {{- $protocol := eq .protection "open" | ternary "PLAINTEXT" "SASL_SSL" }}
  {{- $bound = append $bound (printf "EXTERNAL_%s://0.0.0.0:%s" $protocol (include "millrace.externalPort" $root)) }}
  {{- $told = append $told (printf "EXTERNAL_%s://%s" $protocol .external) }}
  {{- $_ := set $config "listener.security.protocol.map" (append $protocols (printf "EXTERNAL_%s:%s" $protocol $protocol) | join ",") }}
{{- end }}
{{- if $chartsListeners }}
  {{- $_ := set $config "listeners" (join "," $bound) }}
  {{- $_ := unset $config "advertised.listeners" }}
{{- end }}
{{- if $ports }}
  {{- $_ := set $config "config.providers.pod.class" "org.apache.kafka.common.config.provider.EnvVarConfigProvider" }}
  {{- $_ := merge $config (dict "config.providers" "pod" "advertised.listeners" (join "," $told)) }}
{{- end }}
{{- if eq .protection "both" }}
  {{- $_ := merge $config (dict "sasl.enabled.mechanisms" "SCRAM-SHA-256,SCRAM-SHA-512") }}
  {{- if not (keys $config | join " " | regexMatch "ssl\\.keystore\\.(location|key)") }}
    {{- $_ := merge $config (dict "ssl.keystore.type" "PEM" "ssl.keystore.location" (printf "/etc/millrace/certs/%s.pem" (include "millrace.certificate" $root))) }}
  {{- end }}
{{- end }}
{{- include "millrace.properties" $config }}
{{ end }}

{{- /* The files of a StatefulSet's nodes, as the data of a ConfigMap. The argument is that of millrace.statefulset. */ -}}
{{- define "millrace.settings" -}}
{{- $root := .root }}
{{- $protection := include "millrace.protection" $root }}
{{- $files := dict }}
{{- if include "millrace.external" $root }}
  {{- range $node := untilStep .first (add .first .count | int) 1 }}
    {{- $address := include "millrace.externalAddress" (dict "root" $root "node" $node) }}
    {{- $_ := set $files (printf "node-%d.properties" $node) (include "millrace.file" (dict "root" $root "protection" $protection "external" $address)) }}
  {{- end }}
{{- else }}
  {{- $_ := set $files "server.properties" (include "millrace.file" (dict "root" $root "protection" $protection)) }}
{{- end }}
{{- toJson $files }}
{{- end }}

{{- /* The name of that ConfigMap. It changes with the files, so a pod keeps its settings until it is replaced. */ -}}
{{- define "millrace.settingsName" -}}
{{ include "millrace.name" .root }}-settings-{{ include "millrace.settings" . | sha256sum | trunc 10 }}
{{- end }}
