{{- /* A StatefulSet: a dictionary with root, name, first (number of its first node), count, role (standalone, voter or
extra) and held (its pods are not updated yet). An upgrade cannot change selector, serviceName, podManagementPolicy and
volumeClaimTemplates. */ -}}
{{- define "millrace.statefulset" -}}
{{- $root := .root -}}
{{- $release := include "millrace.name" $root -}}
{{- $protection := include "millrace.protection" $root -}}
{{- $clustered := ne .role "standalone" -}}
{{- $external := include "millrace.external" $root -}}
{{- $listenersInFile := or (eq $protection "both") $external (include "millrace.ownListeners" $root) -}}
{{- $user := include "millrace.userId" $root -}}
{{- $stopWait := ternary 600 (int $root.Values.stopWaitSeconds) (kindIs "invalid" $root.Values.stopWaitSeconds) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  labels: {{- include "millrace.labels" $root | nindent 4 }}
  {{- if eq .role "extra" }}
  annotations: {argocd.argoproj.io/sync-wave: "1"}
  {{- end }}
spec:
  replicas: {{ .count }}
  ordinals: {start: {{ .first }}}
  serviceName: {{ $release }}-nodes
  # The first nodes need each other before one of them is ready.
  podManagementPolicy: Parallel
  # Time for clients to find a restarted node. Older versions of Kubernetes ignore it in updates; what keeps acks=all going is
  # that a node is ready only once it is in sync, and that it stops only when the others can do without it.
  minReadySeconds: 15
  updateStrategy:
    type: RollingUpdate
    rollingUpdate: {partition: {{ if .held }}{{ .count }}{{ else }}0{{ end }}}
  selector:
    matchLabels:
      {{- include "millrace.selector" $root | nindent 6 }}
      millrace/set: {{ .name }}
  template:
    metadata:
      labels:
        {{- include "millrace.labels" $root | nindent 8 }}
        millrace/set: {{ .name }}
      annotations:
        prometheus.io/scrape: "true"
        prometheus.io/port: "9644"
    spec:
      # A stopping node waits for its turn, then hands its partitions over.
      terminationGracePeriodSeconds: {{ add 60 (ternary $stopWait 0 $clustered) }}
      {{- with include "millrace.serviceAccount" $root }}
      serviceAccountName: {{ . | quote }}
      {{- end }}
      # The broker does not use the API of Kubernetes. The tokens for a cloud's roles are volumes of their own.
      automountServiceAccountToken: false
      # Variables of a service named millrace look like settings of the broker.
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        {{- with $user }}
        runAsUser: {{ . }}
        runAsGroup: {{ . }}
        fsGroup: {{ . }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {{- toYaml $root.Values.seccompProfile | nindent 10 }}
      {{- with $root.Values.imagePullSecrets }}
      imagePullSecrets:
        {{- range kindIs "slice" . | ternary . (list .) }}
        - name: {{ if kindIs "map" . }}{{ quote .name }}{{ else }}{{ quote . }}{{ end }}
        {{- end }}
      {{- end }}
      {{- with $root.Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $root.Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with $root.Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: {{ $root.Values.topologyKey }}
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "millrace.selector" $root | nindent 14 }}
      containers:
        - name: millrace
          image: "{{ $root.Values.image.repository }}:{{ $root.Values.image.tag | default $root.Chart.AppVersion }}"
          imagePullPolicy: {{ $root.Values.image.pullPolicy }}
          args: [{{ ternary "raft-cluster" "standalone" $clustered }}]
          env:
            - name: POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: MILLRACE_NODE_ID
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - {name: POD_HOST, value: "$(POD_NAME).{{ $release }}-nodes.{{ $root.Release.Namespace }}.svc"}
            - {name: MILLRACE_DATA_DIR, value: /data/millrace}
            - {name: MILLRACE_ADMIN_ADDR, value: "0.0.0.0:9644"}
            - {name: MILLRACE_CONFIG, value: /etc/millrace/server.properties}
            {{- if $external }}
            - name: POD_MACHINE
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            {{- end }}
            {{- if $listenersInFile }}
            # The file names several listeners. Images up to 0.4.0 set this variable, which is for a single one.
            - {name: MILLRACE_BIND_ADDR, value: ""}
            {{- else }}
            - {name: MILLRACE_BIND_ADDR, value: 0.0.0.0}
            - {name: MILLRACE_ADVERTISED_ADDR, value: "$(POD_HOST)"}
            {{- end }}
            {{- if eq $protection "secure" }}
            - {name: MILLRACE_SECURE, value: "true"}
            - {name: MILLRACE_CERTS, value: /etc/millrace/certs}
            {{- if not (or $listenersInFile (eq (include "millrace.securePort" $root) "9092")) }}
            - {name: MILLRACE_KAFKA_PORT, value: {{ include "millrace.securePort" $root | quote }}}
            {{- end }}
            {{- end }}
            {{- if $root.Values.secure.adminPassword }}
            - {name: MILLRACE_ADMIN_PASSWORD_FILE, value: /etc/millrace/admin/password}
            {{- end }}
            {{- if $root.Values.secure.metricsToken }}
            - {name: MILLRACE_METRICS_TOKEN_FILE, value: /etc/millrace/metrics/token}
            {{- end }}
            {{- if $clustered }}
            - {name: MILLRACE_RAFT_ADDR, value: "0.0.0.0:9192"}
            - {name: MILLRACE_RAFT_ADVERTISED_ADDR, value: "$(POD_HOST):9192"}
            - {name: MILLRACE_PEERS, value: {{ include "millrace.peers" $root | quote }}}
            - {name: MILLRACE_CLUSTER_SECRET_FILE, value: /etc/millrace/cluster/secret}
            - {name: MILLRACE_STOP_WAIT, value: {{ $stopWait | quote }}}
            {{- if eq .role "voter" }}
            # The kubelet reads these at each start of the container, so that they change without a restart of all nodes.
            - name: MILLRACE_BOOTSTRAP
              valueFrom: {configMapKeyRef: {name: {{ $release }}, key: bootstrap, optional: true}}
            - name: MILLRACE_JOIN
              valueFrom: {configMapKeyRef: {name: {{ $release }}, key: join, optional: true}}
            {{- else }}
            - {name: MILLRACE_JOIN, value: "true"}
            {{- end }}
            {{- if eq $protection "both" }}
            - {name: MILLRACE_CLUSTER_TLS_CERT, value: /etc/millrace/certs/{{ include "millrace.certificate" $root }}.cluster.pem}
            - {name: MILLRACE_CLUSTER_TLS_KEY, value: /etc/millrace/certs/{{ include "millrace.certificate" $root }}.cluster.pem}
            - {name: MILLRACE_CLUSTER_TLS_CA, value: /etc/millrace/certs/cluster-ca.pem}
            - {name: MILLRACE_CLUSTER_TLS_OPTIONAL, value: "true"}
            {{- end }}
            {{- end }}
            {{- with $root.Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            {{- range $name, $port := include "millrace.clientPorts" $root | fromYaml }}
            - {name: {{ $name }}, containerPort: {{ $port }}}
            {{- end }}
            {{- if $external }}
            - {name: external, containerPort: {{ include "millrace.externalPort" $root }}}
            {{- end }}
            - {name: cluster, containerPort: 9192}
            - {name: admin, containerPort: 9644}
          # Recovery reads at most the write-ahead log, and the first start waits for all voters.
          startupProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 5
            failureThreshold: 120
          readinessProbe:
            httpGet: {path: /readyz, port: admin}
            periodSeconds: 5
          livenessProbe:
            httpGet: {path: /healthz, port: admin}
            periodSeconds: 10
            failureThreshold: 6
          resources: {{- toYaml $root.Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /data}
            {{- if $external }}
            - {name: config, mountPath: /etc/millrace/server.properties, subPathExpr: "node-$(MILLRACE_NODE_ID).properties", readOnly: true}
            {{- else }}
            - {name: config, mountPath: /etc/millrace/server.properties, subPath: server.properties, readOnly: true}
            {{- end }}
            {{- if $clustered }}
            - {name: cluster, mountPath: /etc/millrace/cluster, readOnly: true}
            {{- end }}
            {{- if $root.Values.secure.certificates }}
            - {name: certs, mountPath: /etc/millrace/certs, readOnly: true}
            {{- end }}
            {{- if $root.Values.secure.adminPassword }}
            - {name: admin, mountPath: /etc/millrace/admin, readOnly: true}
            {{- end }}
            {{- if $root.Values.secure.metricsToken }}
            - {name: metrics-token, mountPath: /etc/millrace/metrics, readOnly: true}
            {{- end }}
            {{- with $root.Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: config
          configMap: {name: {{ include "millrace.settingsName" . }}}
        {{- if $clustered }}
        - name: cluster
          secret: {secretName: {{ include "millrace.secret" $root }}, defaultMode: 0440}
        {{- end }}
        {{- if $root.Values.secure.certificates }}
        - name: certs
          secret: {secretName: {{ $root.Values.secure.certificates }}, defaultMode: 0440}
        {{- end }}
        {{- if $root.Values.secure.adminPassword }}
        - name: admin
          secret: {secretName: {{ $root.Values.secure.adminPassword }}, defaultMode: 0440}
        {{- end }}
        {{- with $root.Values.secure.metricsToken }}
        - name: metrics-token
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
        {{- with $root.Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $root.Values.storage.className }}
        storageClassName: {{ . }}
        {{- end }}
        resources: {requests: {storage: {{ $root.Values.storage.size }}}}
{{- end }}
