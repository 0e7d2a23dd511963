{{- if .Values.spoke.enabled }}
{{- $spoke := .Values.spoke }}
{{- $name := print .Release.Name "-spoke" }}
{{- $daemon := include "spokefs.csi" . }}
{{- $shared := include "spokefs.sharedDir" $spoke }}
{{- $config := include "spokefs.spokeConfig" . }}
{{- $ports := (include "spokefs.clientPorts" . | fromYaml).ports }}
{{- /* 'helm upgrade --reuse-values' does not add the values that an older chart lacked. */}}
{{- $drain := hasKey $spoke "drainSeconds" | ternary $spoke.drainSeconds 60 | int }}
{{- if or $daemon (not $spoke.siteCache) }}{{ $drain = 0 }}{{ end }}
{{ include "spokefs.podsService" (list . "spoke") }}
---
apiVersion: apps/v1
kind: {{ $spoke.kind }}
metadata:
  {{- include "spokefs.metadata" (list . "spoke" "spoke") | nindent 2 }}
spec:
  {{- if $daemon }}
  updateStrategy:
    {{- include "spokefs.nodeUpdates" . | nindent 4 }}
  {{- else }}
  replicas: {{ $spoke.replicas }}
  serviceName: {{ $name }}-pods
  podManagementPolicy: Parallel
  {{- include "spokefs.claims" $spoke.storage | nindent 2 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "spokefs.selector" (list . "spoke") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "spokefs.selector" (list . "spoke") | nindent 8 }}
      annotations: {{ merge (dict "spokefs.io/spoke.toml" $config) (default dict $spoke.podAnnotations) | toJson }}
    spec:
      {{- if $daemon }}
      {{- include "spokefs.nodePod" . | nindent 6 }}
      # FUSE names a caller by its process ID, and the spoke reads its groups, such as fsGroup, from /proc.
      hostPID: true
      {{- else }}
      {{- include "spokefs.pod" (list . $spoke) | nindent 6 }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add 90 $drain }}
      {{- if $spoke.smb.enabled }}
      # Samba acts as each user, on FUSE mounts in namespaces of its own.
      securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
      {{- else }}
      securityContext:
        {{- include "spokefs.nonRoot" . | nindent 8 }}
        sysctls: [{name: net.ipv4.ip_unprivileged_port_start, value: "111"}]
      {{- end }}
      {{- end }}
      initContainers:
        - name: join
          {{- include "spokefs.image" (list . "spokefs" $spoke.imageTag) | nindent 10 }}
          args: [spoke, join, --token-file=/run/join/token, --data=/var/lib/spokefs/spoke]
          {{- if $spoke.smb.enabled }}
          # The volume may have been written by a pod that was not root.
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL], add: [DAC_OVERRIDE]}}
          {{- else }}
          {{- include "spokefs.unprivileged" . | nindent 10 }}
          {{- end }}
          resources: {{ toJson $spoke.resources }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/spokefs}
            - {name: join, mountPath: /run/join, readOnly: true}
      containers:
        - name: spoke
          {{- include "spokefs.image" (list . "spokefs" $spoke.imageTag) | nindent 10 }}
          args: [spoke, run, /etc/spokefs/spoke.toml]
          {{- if or $daemon $spoke.smb.enabled }}
          securityContext: {privileged: true, readOnlyRootFilesystem: true}
          {{- else }}
          {{- include "spokefs.unprivileged" . | nindent 10 }}
          {{- end }}
          resources: {{ toJson $spoke.resources }}
          env:
            - {name: SPOKEFS_SOCKET, value: /var/lib/spokefs/spoke}
            - {name: SPOKEFS_MACHINE, valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
            {{- include "spokefs.memoryRequest" $spoke.resources | nindent 12 }}
            {{- range $spoke.env }}
            - {{ toJson . }}
            {{- end }}
          ports:
            - {name: metrics, containerPort: 9470}
            {{- if $spoke.siteCache }}
            - {name: peers, containerPort: 7072}
            {{- end }}
            {{- if not $daemon }}
            {{- range $ports }}
            - {{ merge (dict "containerPort" .port) (omit . "port") | toJson }}
            {{- end }}
            {{- end }}
          {{- include "spokefs.probes" . | nindent 10 }}
          {{- if $drain }}
          # A pod cannot tell whether it will come back.
          lifecycle: {preStop: {exec: {command: [spokefs, spoke, drain, --timeout={{ $drain }}s]}}}
          {{- end }}
          volumeMounts:
            - {name: data, mountPath: /var/lib/spokefs}
            - {name: config, mountPath: /etc/spokefs, readOnly: true}
            - {name: tmp, mountPath: /tmp}
            {{- include "spokefs.spokeSecretMounts" $spoke | indent 12 }}
            {{- if $daemon }}
            - {name: fuse, mountPath: /dev/fuse}
            - {name: kubelet, mountPath: {{ quote .Values.csi.kubeletDir }}, mountPropagation: Bidirectional}
            {{- with $shared }}
            - {name: shared, mountPath: {{ print "/cache" . | quote }}}
            {{- end }}
            {{- range $i, $dir := $spoke.cacheDirs }}
            {{- if not (and $shared (hasPrefix (print $shared "/") $dir)) }}
            - {name: cache-{{ $i }}, mountPath: {{ print "/cache" $dir | quote }}}
            {{- end }}
            {{- end }}
            {{- end }}
      volumes:
        - name: config
          downwardAPI:
            items:
              - {{ include "spokefs.configItem" (list "spoke.toml" "spoke.toml") }}
        - {name: tmp, emptyDir: {}}
        - name: join
          secret:
            secretName: {{ $spoke.joinSecret | default (print .Release.Name "-join-" $spoke.name) | quote }}
            items: [{key: token, path: token}]
            defaultMode: 288
        {{- include "spokefs.spokeSecrets" $spoke | indent 8 }}
        {{- if $daemon }}
        - {name: data, hostPath: {path: {{ quote $spoke.hostPath }}, type: DirectoryOrCreate}}
        - {name: fuse, hostPath: {path: /dev/fuse, type: CharDevice}}
        - {name: kubelet, hostPath: {path: {{ quote .Values.csi.kubeletDir }}, type: Directory}}
        {{- with $shared }}
        - {name: shared, hostPath: {path: {{ quote . }}, type: DirectoryOrCreate}}
        {{- end }}
        {{- range $i, $dir := $spoke.cacheDirs }}
        {{- if not (and $shared (hasPrefix (print $shared "/") $dir)) }}
        - {name: cache-{{ $i }}, hostPath: {path: {{ quote $dir }}, type: DirectoryOrCreate}}
        {{- end }}
        {{- end }}
        {{- end }}
{{- if not $daemon }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "spokefs.metadata" (list . "spoke" "spoke") | nindent 2 }}
  annotations: {{ toJson $spoke.service.annotations }}
spec:
  type: {{ $spoke.service.type }}
  {{- if eq $spoke.service.type "LoadBalancer" }}
  # NFS admits clients by address. Under the default policy, every outsider would arrive with a machine's address.
  externalTrafficPolicy: Local
  {{- with $spoke.service.sourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  {{- end }}
  # For FTP's transfers and the locks of NFS 3. Other NFS calls may reach any node, and only save a hop.
  sessionAffinity: ClientIP
  selector:
    {{- include "spokefs.selector" (list . "spoke") | nindent 4 }}
  ports:
    {{- range $ports }}
    - {{ merge (dict "targetPort" .name) . | toJson }}
    {{- end }}
{{- end }}
{{- end }}
