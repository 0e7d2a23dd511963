{{- /*
A DaemonSet deletes a pod before it starts the next, so an image that cannot be pulled, or a config file that it refuses,
would leave a node without its spoke. A hub would be one lost pod away from losing its majority.
Helm runs this Job first, and changes nothing if it fails.
*/}}
{{- $values := .Values }}
{{- /* 'helm upgrade --reuse-values' does not add the values that an older chart lacked. */}}
{{- $seconds := hasKey $values "upgradeCheckSeconds" | ternary $values.upgradeCheckSeconds 240 | int }}
{{- if $seconds }}
{{- $spoke := $values.spoke }}

{{- /* By container: the key of images, the tag, and the argument that makes the program end at once. */}}
{{- $images := dict }}
{{- /* The spoke's machines come last, because there may be none at the moment. */}}
{{- $place := $spoke }}
{{- if include "spokefs.csi" . }}
  {{- $_ := set $images "csi" (list "spokefs" $values.csi.imageTag "version") }}
  {{- $_ := set $images "registrar" (list "registrar" "" "--version") }}
  {{- $place = $values.csi.controller }}
{{- end }}
{{- if include "spokefs.controller" . }}
  {{- range $name, $used := dict "provisioner" true "resizer" $values.csi.resizer "snapshotter" $values.csi.snapshotter }}
    {{- if $used }}{{ $_ := set $images $name (list $name "" "--version") }}{{ end }}
  {{- end }}
{{- end }}
{{- if $values.hub.enabled }}
  {{- $_ := set $images "hub" (list "spokefs" $values.hub.imageTag "version") }}
  {{- $place = $values.hub }}
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  {{- include "spokefs.metadata" (list . "upgrade-check" "upgrade-check") | nindent 2 }}
  annotations:
    helm.sh/hook: pre-upgrade
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: {{ $seconds }}
  # A failed Job stays for its logs.
  ttlSecondsAfterFinished: 3600
  template:
    metadata:
      labels:
        {{- include "spokefs.selector" (list . "upgrade-check") | nindent 8 }}
      {{- $own := ternary (dict "spokefs.io/spoke.toml" (include "spokefs.spokeConfig" .)) (dict) $spoke.enabled }}
      {{- if $values.hub.enabled }}{{ $_ := set $own "spokefs.io/hub.toml" (include "spokefs.hubConfig" (list . 0)) }}{{ end }}
      annotations: {{ merge $own (default dict $place.podAnnotations) | toJson }}
    spec:
      {{- include "spokefs.pod" (list . (pick $place "nodeSelector" "tolerations")) | nindent 6 }}
      restartPolicy: Never
      automountServiceAccountToken: false
      securityContext:
        {{- include "spokefs.nonRoot" . | nindent 8 }}
      containers:
        {{- range $name, $image := $images }}
        - name: {{ $name }}-image
          {{- include "spokefs.image" (prepend (initial $image) $) | nindent 10 }}
          args: [{{ last $image }}]
          {{- include "spokefs.unprivileged" $ | nindent 10 }}
          resources: {{ toJson $values.csi.resources }}
        {{- end }}
        {{- $standby := and $values.hub.enabled (dig "standby" "bucket" "credentialsSecret" "" $values.hub) }}
        {{- if $values.hub.enabled }}
        - name: hub-config
          {{- include "spokefs.image" (list . "spokefs" $values.hub.imageTag) | nindent 10 }}
          args: [config, check, /etc/spokefs/hub.toml]
          {{- include "spokefs.unprivileged" . | nindent 10 }}
          resources: {{ toJson $values.csi.resources }}
          {{- include "spokefs.hubEnv" $values.hub | nindent 10 }}
          volumeMounts:
            - {name: config, mountPath: /etc/spokefs, readOnly: true}
            {{- if $standby }}
            - {name: standby, mountPath: /run/standby, readOnly: true}
            {{- end }}
        {{- end }}
        {{- if $spoke.enabled }}
        - name: spoke-config
          {{- include "spokefs.image" (list . "spokefs" $spoke.imageTag) | nindent 10 }}
          args: [config, check, /etc/spokefs/spoke.toml]
          {{- include "spokefs.unprivileged" . | nindent 10 }}
          resources: {{ toJson $values.csi.resources }}
          env: {{ toJson $spoke.env }}
          volumeMounts:
            - {name: config, mountPath: /etc/spokefs, readOnly: true}
            {{- include "spokefs.spokeSecretMounts" $spoke | indent 12 }}
        {{- end }}
      {{- if or $values.hub.enabled $spoke.enabled }}
      volumes:
        - name: config
          downwardAPI:
            items:
              {{- range $role := list "hub" "spoke" }}
              {{- if (get $values $role).enabled }}
              - {{ include "spokefs.configItem" (list (print $role ".toml") (print $role ".toml")) }}
              {{- end }}
              {{- end }}
        {{- with $standby }}
        - {name: standby, secret: {secretName: {{ quote . }}, defaultMode: 288}}
        {{- end }}
        {{- if $spoke.enabled }}
        {{- include "spokefs.spokeSecrets" $spoke | indent 8 }}
        {{- end }}
      {{- end }}
{{- end }}
