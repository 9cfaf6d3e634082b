{{- /* New voters with empty volumes could form a second cluster, and fewer voters could lose the quorum. */}}
{{- $name := include "millrace.name" . }}
{{- $nodes := int .Values.nodes }}
{{- $from := int .Values.growFrom }}
{{- $live := include "millrace.liveNodes" . | int }}
{{- if and .Values.growFrom (not (and (has $from (list 1 3)) (lt $from $nodes))) }}{{ fail "growFrom must be the former value of nodes, and less than the new one" }}{{ end }}
{{- if gt $live $nodes }}
  {{- fail (printf "nodes cannot be lowered from %d to %d: the cluster would lose voters and their records" $live $nodes) }}
{{- else if and $live (lt $live $nodes) }}
  {{- if lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-extra" $name) }}
    {{- fail (printf "nodes must stay %d, because the extra nodes have the next node ids. To grow, raise extraNodes" $live) }}
  {{- else if ne $from $live }}
    {{- fail (printf "this release has nodes=%d, and new nodes must join its cluster instead of forming a second one. To grow, add --set growFrom=%d and follow \"Grow\" in docs/kubernetes.md" $live $live) }}
  {{- end }}
{{- end }}
{{- if not $from }}
# Where the chart cannot see the release, the API server refuses a change of nodes, because this object cannot be changed.
# An upgrade with growFrom deletes it. Argo CD applies it before the StatefulSets.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-raise-nodes-only-with-grow-from
  labels: {{- include "millrace.labels" . | nindent 4 }}
  annotations: {argocd.argoproj.io/sync-wave: "-1"}
immutable: true
data:
  nodes: {{ quote $nodes }}
{{- end }}
