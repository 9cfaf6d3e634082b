{{- /* A client must reach each node at an address of its own, so each node has a Service. */}}
{{- with $type := include "millrace.external" . }}
{{- $name := include "millrace.name" $ }}
{{- $external := $.Values.external }}
{{- $count := add $.Values.nodes $.Values.extraNodes | int }}
{{- $port := include "millrace.externalPort" $ | int }}
{{- if not (has $type (list "NodePort" "LoadBalancer")) }}{{ fail "external.type must be NodePort, LoadBalancer or empty" }}{{ end }}
{{- if or (lt $port 1024) (gt $port 65535) (has $port (list 9092 9192 9644 (include "millrace.securePort" $ | int))) }}
  {{- fail "external.port must be from 1024 to 65535, and none of 9092, 9192, 9644 and secure.port" }}
{{- end }}
{{- $config := dict }}
{{- include "millrace.flatten" (dict "from" $.Values.config "into" $config "prefix" "") }}
{{- range $setting, $_ := pick $config "listeners" "advertised.listeners" "listener.security.protocol.map" }}
  {{- fail (printf "with external.type the chart sets %s: remove it from config" $setting) }}
{{- end }}
{{- range $field, $_ := pick ($external.spec | default dict) "type" "publishNotReadyAddresses" "selector" "ports" }}
  {{- fail (printf "the chart sets %s of the external Services: remove it from external.spec" $field) }}
{{- end }}
{{- if and $external.host $external.hosts }}{{ fail "set external.host or external.hosts, not both" }}{{ end }}
{{- if and (eq $type "LoadBalancer") (not (or $external.host $external.hosts)) }}
  {{- fail "external.type=LoadBalancer needs external.host, such as kafka-{node}.example.com, or external.hosts" }}
{{- end }}
{{- $addresses := list }}
{{- range $node := until $count }}
{{- $address := include "millrace.externalAddress" (dict "root" $ "node" $node) }}
{{- if not (regexMatch "^([A-Za-z0-9._-]+|\\[[0-9a-fA-F.:]+\\]|\\$\\{pod:POD_MACHINE\\}):[0-9]+$" $address) }}
  {{- fail (printf "external.host and external.hosts take a name or an IP address without a port, but node %d would have the address %q" $node $address) }}
{{- end }}
{{- if has $address $addresses }}
  {{- fail (printf "two nodes would have the address %s: put {node} into external.host, or list different external.hosts" $address) }}
{{- end }}
{{- $addresses = append $addresses $address }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-external-{{ $node }}
  labels: {{- include "millrace.labels" $ | nindent 4 }}
  {{- with $external.annotations }}
  annotations:
    {{- range $key, $value := . }}
    {{ quote $key }}: {{ toString $value | replace "{node}" (toString $node) | quote }}
    {{- end }}
  {{- end }}
spec:
  type: {{ $type }}
  # A node serves before it is ready, and while it waits for its turn to stop.
  publishNotReadyAddresses: true
  selector:
    {{- include "millrace.selector" $ | nindent 4 }}
    apps.kubernetes.io/pod-index: {{ quote $node }}
  ports:
    - name: external
      port: {{ $port }}
      targetPort: external
      {{- if eq $type "NodePort" }}
      nodePort: {{ include "millrace.nodePort" (dict "root" $ "node" $node) }}
      {{- end }}
  {{- with $external.spec }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
{{- end }}
{{- end }}
