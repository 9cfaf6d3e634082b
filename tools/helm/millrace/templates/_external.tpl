{{- /* The listener for clients outside Kubernetes. */ -}}

{{- /* The type of its Services; empty if there is no such listener. */ -}}
{{- define "millrace.external" -}}
{{- if kindIs "map" .Values.external }}{{ .Values.external.type | default "" }}{{ end }}
{{- end }}

{{- /* Its port in the pods and the Services. */ -}}
{{- define "millrace.externalPort" -}}
{{ .Values.external.port | default 9094 | int }}
{{- end }}

{{- /* The port of a node on the machines: a dictionary with root and node (its id). */ -}}
{{- define "millrace.nodePort" -}}
{{- $first := .root.Values.external.firstNodePort | default 30092 | int }}
{{- if or (lt $first 1) (gt (add $first .node) 65535) }}{{ fail "external.firstNodePort must be a port number" }}{{ end }}
{{- add $first .node }}
{{- end }}

{{- /* The address that outside clients are told for a node: a dictionary with root and node. */ -}}
{{- define "millrace.externalAddress" -}}
{{- $external := .root.Values.external }}
{{- $host := $external.host | default "${pod:POD_MACHINE}" }}
{{- with $external.hosts }}
  {{- if or (not (kindIs "slice" .)) (le (len .) $.node) }}{{ fail (printf "external.hosts must be a list with an entry for each node, and has none for node %d" $.node) }}{{ end }}
  {{- $host = index . $.node }}
{{- end }}
{{- $host = toString $host | replace "{node}" (toString .node) }}
{{- if regexMatch "^[0-9a-fA-F.]*:[0-9a-fA-F.]*:[0-9a-fA-F.:]*$" $host }}{{ $host = printf "[%s]" $host }}{{ end }}
{{- $host }}:{{ if eq $external.type "NodePort" }}{{ include "millrace.nodePort" . }}{{ else }}{{ include "millrace.externalPort" .root }}{{ end }}
{{- end }}
