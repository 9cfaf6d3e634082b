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
{{- /* A node that the cluster has removed exits, so a ready pod is still a member. */}}
{{- range include "millrace.droppedNodes" . | splitList " " | compact }}
  {{- $pod := printf "%s-extra-%s" $name . }}
  {{- if lookup "v1" "Pod" $.Release.Namespace $pod | include "millrace.isReady" }}
    {{- fail (printf "node %[1]s is still in the cluster, and its replicas would be lost. Run millrace cluster drain %[1]s and millrace cluster remove %[1]s, and wait until pod %[2]s is not ready (\"Shrink\" in docs/kubernetes.md)" . $pod) }}
  {{- end }}
{{- end }}
{{- /* The API server would refuse this too, but after the other objects have changed, and without saying what to do. */}}
{{- range $set := list $name (printf "%s-extra" $name) }}
  {{- range lookup "apps/v1" "StatefulSet" $.Release.Namespace $set | dig "spec" "volumeClaimTemplates" list }}
    {{- $size := .spec.resources.requests.storage }}
    {{- $before := include "millrace.bytes" $size }}
    {{- $after := include "millrace.bytes" $.Values.storage.size }}
    {{- if and $before $after (ne $before $after) }}
      {{- fail (printf "StatefulSet %s has volumes of %v, which an upgrade alone cannot change: follow \"Enlarge the volumes\" in docs/kubernetes.md, or keep storage.size=%v" $set $size $size) }}
    {{- end }}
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
