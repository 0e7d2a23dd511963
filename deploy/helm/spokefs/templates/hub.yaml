{{- if .Values.hub.enabled }}
{{- $hub := .Values.hub }}
{{- $name := print .Release.Name "-hub" }}
{{- /* Each pod has the files of as many nodes as a hub can have, so that a change of replicas restarts none. */}}
{{- $ordinals := until (default list $hub.external.hosts | len | default 5) }}
{{- $configs := dict }}
{{- range $ordinals }}
  {{- $_ := set $configs (printf "spokefs.io/hub-%d.toml" .) (include "spokefs.hubConfig" (list $ .)) }}
{{- end }}
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub") | nindent 2 }}
data:
  provision.toml: {{ include "spokefs.toml" (list "" (include "spokefs.plan" . | fromJson)) | toYaml | indent 2 | trim }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub") | nindent 2 }}
spec:
  replicas: {{ $hub.replicas }}
  serviceName: {{ $name }}-pods
  # After a restart of all nodes, none is ready until a majority runs.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  selector:
    matchLabels:
      {{- include "spokefs.selector" (list . "hub") | nindent 6 }}
  {{- include "spokefs.claims" $hub.storage | nindent 2 }}
  template:
    metadata:
      labels:
        {{- include "spokefs.selector" (list . "hub") | nindent 8 }}
        {{- if hasKey (default dict $hub.serviceAccountAnnotations) "azure.workload.identity/client-id" }}
        azure.workload.identity/use: "true"
        {{- end }}
      {{- /* The provisioning file is read again while the hub runs, so its changes restart nothing. */}}
      annotations: {{ merge $configs (default dict $hub.podAnnotations) | toJson }}
    spec:
      {{- include "spokefs.pod" (list . $hub) | nindent 6 }}
      serviceAccountName: {{ $name }}
      terminationGracePeriodSeconds: 90
      securityContext:
        {{- include "spokefs.nonRoot" . | nindent 8 }}
        {{- with dig "imports" "groups" list $hub }}
        supplementalGroups: {{ toJson . }}
        {{- end }}
      {{- $selector := dict "matchLabels" (include "spokefs.selector" (list . "hub") | fromYaml) }}
      {{- $machines := dict "labelSelector" $selector "topologyKey" "kubernetes.io/hostname" }}
      affinity:
        podAntiAffinity:
          {{- if eq $hub.antiAffinity "required" }}
          requiredDuringSchedulingIgnoredDuringExecution: [{{ toJson $machines }}]
          {{- end }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - {weight: 100, podAffinityTerm: {labelSelector: {{ toJson $selector }}, topologyKey: topology.kubernetes.io/zone}}
            - {weight: 100, podAffinityTerm: {{ toJson $machines }}}
      initContainers:
        - name: prepare
          args:
            - hub
            - prepare
            - /etc/spokefs/$(POD_NAME).toml
            - --api=https://{{ include "spokefs.host" (list . "hub") }}:7443
            - --token-file=/run/admin/token
            - --ca-file=/run/admin/ca.crt
            - --first=hub-0
            {{- if $hub.isStandby }}
            - --standby
            {{- end }}
            {{- if $hub.restore }}
            - --restore
            {{- end }}
          {{- include "spokefs.hubContainer" . | nindent 10 }}
            - {name: admin, mountPath: /run/admin, readOnly: true}
      containers:
        - name: hub
          args: [hub, run, /etc/spokefs/$(POD_NAME).toml, --provision=/etc/spokefs/provision.toml]
          ports:
            - {name: spokes, containerPort: 7070}
            - {name: cluster, containerPort: 7071}
            - {name: api, containerPort: 7443}
            - {name: metrics, containerPort: 9470}
          {{- include "spokefs.probes" . | nindent 10 }}
          {{- include "spokefs.hubContainer" . | nindent 10 }}
            {{- range $import, $volume := dig "imports" "volumes" dict $hub }}
            - name: import-{{ $import }}
              mountPath: /imports/{{ $import }}
              readOnly: true
              mountPropagation: {{ hasKey $volume "hostPath" | ternary "HostToContainer" "None" }}
            {{- end }}
      volumes:
        - name: config
          projected:
            sources:
              - configMap: {name: {{ $name }}, items: [{key: provision.toml, path: provision.toml}]}
              {{- if or $hub.restore $hub.isStandby }}
              - secret:
                  name: {{ $hub.recoveryKeySecret | default (print $name "-recovery") | quote }}
                  optional: {{ not $hub.recoveryKeySecret }}
                  items: [{key: recovery-key, path: {{ $name }}-0.recovery-key}]
              {{- end }}
              - downwardAPI:
                  items:
                    {{- range $ordinals }}
                    - {{ include "spokefs.configItem" (list (printf "hub-%d.toml" .) (printf "%s-%d.toml" $name .)) }}
                    {{- end }}
        - {name: admin, secret: {secretName: {{ $name }}-admin, defaultMode: 288}}
        - {name: tmp, emptyDir: {}}
        {{- range $import, $volume := dig "imports" "volumes" dict $hub }}
        {{- range $kind, $source := $volume }}
        {{- /* The kubelet would give the files of a writable volume to the pod's fsGroup. It leaves a hostPath alone. */}}
        - name: import-{{ $import }}
          {{ $kind }}: {{ merge (eq $kind "hostPath" | ternary dict (dict "readOnly" true)) $source | toJson }}
        {{- end }}
        {{- end }}
        {{- with dig "standby" "bucket" "credentialsSecret" "" $hub }}
        - {name: standby, secret: {secretName: {{ quote . }}, defaultMode: 288}}
        {{- end }}
{{- if gt (int $hub.replicas) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub") | nindent 2 }}
spec:
  maxUnavailable: {{ div (int $hub.replicas) 2 }}
  selector: {{ toJson $selector }}
{{- end }}
{{- end }}

{{- /* What both containers of a hub node have in common. It ends with the list of mounts. */}}
{{- define "spokefs.hubContainer" -}}
{{- $hub := .Values.hub -}}
{{ include "spokefs.image" (list . "spokefs" $hub.imageTag) }}
{{ include "spokefs.unprivileged" . }}
resources: {{ toJson $hub.resources }}
{{ include "spokefs.hubEnv" $hub }}
volumeMounts:
  - {name: data, mountPath: /var/lib/spokefs}
  - {name: config, mountPath: /etc/spokefs, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  {{- if dig "standby" "bucket" "credentialsSecret" "" $hub }}
  - {name: standby, mountPath: /run/standby, readOnly: true}
  {{- end }}
{{- end }}

{{- /* The environment of a hub node, given the values below hub. Its config file names some of these variables. */}}
{{- define "spokefs.hubEnv" -}}
env:
  - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
  - {name: SPOKEFS_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
  - {name: SPOKEFS_SOCKET, value: /var/lib/spokefs/hub}
  {{- include "spokefs.memoryRequest" .resources | nindent 2 }}
  {{- with .masterKeySecret }}
  - {name: SPOKEFS_MASTER_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: key}}}
  {{- end }}
  {{- with .bucket.credentialsSecret }}
  - {name: AWS_ACCESS_KEY_ID, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_ACCESS_KEY_ID}}}
  - {name: AWS_SECRET_ACCESS_KEY, valueFrom: {secretKeyRef: {name: {{ quote . }}, key: AWS_SECRET_ACCESS_KEY}}}
  {{- end }}
  {{- range .env }}
  - {{ toJson . }}
  {{- end }}
{{- end }}
