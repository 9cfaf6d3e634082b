{{- $nodes := int .Values.nodes }}
{{- $extra := int .Values.extraNodes }}
{{- $name := include "millrace.name" . }}
{{- if not (has $nodes (list 1 3 5)) }}{{ fail "nodes must be 1, 3 or 5: an even number of votes stands no more failures than one less" }}{{ end }}
{{- if not (regexMatch "^([0-9]*|<nil>)$" (toString .Values.extraNodes)) }}{{ fail "extraNodes must be a number" }}{{ end }}
{{- if and $extra (eq $nodes 1) }}{{ fail "extraNodes need a cluster: set nodes to 3 or 5, and for a running release also growFrom=1 (docs/kubernetes.md)" }}{{ end }}
{{- /* Kubernetes adds a hash of up to 11 characters to the name of a StatefulSet for a label of its pods, and a label has at most 63. */}}
{{- if and $extra (gt (len $name) 46) }}{{ fail (printf "extraNodes need a release name of at most 37 characters, or 46 if it contains \"millrace\": Kubernetes creates no pods for StatefulSet %s-extra, whose name has more than 52" $name) }}{{ end }}
{{- if not (regexMatch "^([0-9]+|<nil>)$" (toString .Values.stopWaitSeconds)) }}{{ fail "stopWaitSeconds must be a number of seconds" }}{{ end }}
{{- $sets := list (dict "root" . "name" $name "first" 0 "count" $nodes "role" (eq $nodes 1 | ternary "standalone" "voter")) }}
{{- if $extra }}
  {{- $held := include "millrace.extraNodesHeld" . }}
  {{- $sets = append $sets (dict "root" . "name" (printf "%s-extra" $name) "first" $nodes "count" $extra "role" "extra" "held" $held) }}
{{- end }}
{{- /* Pods that are not replaced yet keep their settings. */}}
{{- $settings := dict }}
{{- range include "millrace.liveSettings" . | fromJsonArray }}
  {{- if hasPrefix (printf "%s-settings-" $name) . }}
    {{- with lookup "v1" "ConfigMap" $.Release.Namespace . }}{{ $_ := set $settings .metadata.name .data }}{{ end }}
  {{- end }}
{{- end }}
{{- range $sets }}
{{- $_ := set $settings (include "millrace.settingsName" .) (include "millrace.settings" . | fromJson) }}
---
{{ include "millrace.statefulset" . }}
{{- end }}
{{- range $settingsName, $files := $settings }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $settingsName }}
  labels: {{- include "millrace.labels" $ | nindent 4 }}
  # Argo CD deletes former settings only after the rollout.
  annotations: {argocd.argoproj.io/sync-options: PruneLast=true}
data: {{- toYaml $files | nindent 2 }}
immutable: true
{{- end }}
