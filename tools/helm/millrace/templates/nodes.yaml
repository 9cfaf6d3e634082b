{{- $nodes := int .Values.nodes }}
{{- $extra := int .Values.extraNodes }}
{{- $name := include "millrace.name" . }}
{{- if not (has $nodes (list 1 3 5)) }}{{ fail "nodes must be 1, 3 or 5: an even number of votes stands no more failures than one less" }}{{ end }}
{{- if and $extra (eq $nodes 1) }}{{ fail "extraNodes need a cluster: set nodes to 3 or 5, and for a running release also growFrom=1 (docs/kubernetes.md)" }}{{ end }}
{{- if not (regexMatch "^([0-9]+|<nil>)$" (toString .Values.stopWaitSeconds)) }}{{ fail "stopWaitSeconds must be a number of seconds" }}{{ end }}
{{ include "millrace.statefulset" (dict "root" . "name" $name "first" 0 "count" $nodes "role" (eq $nodes 1 | ternary "standalone" "voter")) }}
{{- if $extra }}
---
{{ include "millrace.statefulset" (dict "root" . "name" (printf "%s-extra" $name) "first" $nodes "count" $extra "role" "extra" "held" (include "millrace.extraNodesHeld" .)) }}
{{- end }}
