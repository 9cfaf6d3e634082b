{{- /* What the chart reads from the cluster. lookup finds nothing under helm template, which is how Argo CD renders. */ -}}

{{- /* true if a pod is ready, else empty. */ -}}
{{- define "millrace.isReady" -}}
{{- range dig "status" "conditions" list . }}
  {{- if and (eq .type "Ready") (eq .status "True") }}true{{ end }}
{{- end }}
{{- end }}

{{- /* The pods of the release, as JSON by name: voter, ready, protection, secret (the name of the cluster secret), settings (that of
its ConfigMap) and waits (for its turn to stop, which pods of 0.2.0 do not). */ -}}
{{- define "millrace.livePods" -}}
{{- $name := include "millrace.name" . }}
{{- $pods := dict }}
{{- range $i := until (add .Values.nodes .Values.extraNodes | int) }}
  {{- $voter := lt $i (int $.Values.nodes) }}
  {{- with lookup "v1" "Pod" $.Release.Namespace (printf "%s%s-%d" $name (ternary "" "-extra" $voter) $i) }}
    {{- $pod := dict "voter" $voter "ready" (include "millrace.isReady" . | eq "true") "protection" "open" "secret" "" "settings" "" "waits" false }}
    {{- range .spec.containers }}
      {{- range .env }}
        {{- if eq .name "MILLRACE_SECURE" }}{{ $_ := set $pod "protection" "secure" }}{{ end }}
        {{- if eq .name "MILLRACE_CLUSTER_TLS_OPTIONAL" }}{{ $_ := set $pod "protection" "both" }}{{ end }}
        {{- if eq .name "MILLRACE_STOP_WAIT" }}{{ $_ := set $pod "waits" true }}{{ end }}
      {{- end }}
    {{- end }}
    {{- range .spec.volumes }}
      {{- if eq .name "cluster" }}{{ $_ := set $pod "secret" .secret.secretName }}{{ end }}
      {{- if eq .name "config" }}{{ $_ := set $pod "settings" .configMap.name }}{{ end }}
    {{- end }}
    {{- $_ := set $pods .metadata.name $pod }}
  {{- end }}
{{- end }}
{{- toJson $pods }}
{{- end }}

{{- /* The ConfigMaps that pods mount, or that a pod would mount if it were created now, as a JSON list of names. */ -}}
{{- define "millrace.liveSettings" -}}
{{- $name := include "millrace.name" . }}
{{- $names := list }}
{{- range include "millrace.livePods" . | fromJson }}{{ $names = append $names .settings }}{{ end }}
{{- range list $name (printf "%s-extra" $name) }}
  {{- range lookup "apps/v1" "StatefulSet" $.Release.Namespace . | dig "spec" "template" "spec" "volumes" list }}
    {{- if eq .name "config" }}{{ $names = append $names .configMap.name }}{{ end }}
  {{- end }}
{{- end }}
{{- uniq $names | toJson }}
{{- end }}

{{- /* The ids of the extra nodes that this upgrade deletes, separated by spaces. */ -}}
{{- define "millrace.droppedNodes" -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace (printf "%s-extra" (include "millrace.name" .)) }}
  {{- $end := add (dig "spec" "ordinals" "start" 0 .) .spec.replicas | int }}
  {{- untilStep (add $.Values.nodes $.Values.extraNodes | int) $end 1 | join " " }}
{{- end }}
{{- end }}

{{- /* The value of nodes with which the release runs, or 1 if a standalone broker has left its volume behind; empty if it is not
known. The list of peers counts, because kubectl scale changes the number of replicas. */ -}}
{{- define "millrace.liveNodes" -}}
{{- $name := include "millrace.name" . }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- $nodes := 1 }}
  {{- range .spec.template.spec.containers }}
    {{- range .env }}
      {{- if eq .name "MILLRACE_PEERS" }}{{ $nodes = splitList "," .value | len }}{{ end }}
    {{- end }}
  {{- end }}
  {{- $nodes }}
{{- else }}
  {{- $claims := list }}
  {{- range $i := until 3 }}
    {{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name $i) }}{{ $claims = append $claims $i }}{{ end }}
  {{- end }}
  {{- if eq (join "," $claims) "0" }}1{{ end }}
{{- end }}
{{- end }}

{{- /* Whether voters with empty volumes may form a cluster: true or false. */ -}}
{{- define "millrace.bootstrap" -}}
{{- if .Values.growFrom }}
  {{- false }}
{{- else if has (toString .Values.bootstrap) (list "true" "false") }}
  {{- .Values.bootstrap }}
{{- else if .Values.bootstrap }}
  {{- fail "bootstrap must be true, false or empty" }}
{{- else }}
  {{- $ready := 0 }}
  {{- range include "millrace.livePods" . | fromJson }}
    {{- if and .voter .ready }}{{ $ready = add1 $ready }}{{ end }}
  {{- end }}
  {{- $before := lookup "v1" "ConfigMap" .Release.Namespace (include "millrace.name" .) | dig "data" "bootstrap" "true" }}
  {{- and (eq $before "true") (lt $ready (int .Values.nodes)) }}
{{- end }}
{{- end }}

{{- /* Not empty while the update of the extra nodes must wait for that of the voters, because they do not take turns to stop. */ -}}
{{- define "millrace.extraNodesHeld" -}}
{{- $updatedVoters := 0 }}
{{- $oldExtraNodes := 0 }}
{{- range include "millrace.livePods" . | fromJson }}
  {{- if and .voter .waits .ready }}{{ $updatedVoters = add1 $updatedVoters }}{{ end }}
  {{- if not (or .voter .waits) }}{{ $oldExtraNodes = add1 $oldExtraNodes }}{{ end }}
{{- end }}
{{- if and $oldExtraNodes (lt $updatedVoters (int .Values.nodes)) }}held{{ end }}
{{- end }}
