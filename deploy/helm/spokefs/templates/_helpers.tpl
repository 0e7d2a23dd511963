{{/* Helpers that take a list have the chart's root as its first element. */}}

{{/* "true" if the CSI driver is installed. */}}
{{- define "spokefs.csi" -}}
{{- if and .Values.spoke.enabled (eq .Values.spoke.kind "DaemonSet") }}true{{ end -}}
{{- end }}

{{/* "true" if the CSI driver's controller is installed. */}}
{{- define "spokefs.controller" -}}
{{- if and (include "spokefs.csi" .) (or .Values.hub.enabled .Values.csi.api.urls) }}true{{ end -}}
{{- end }}

{{/* (root, component) */}}
{{- define "spokefs.selector" -}}
app.kubernetes.io/name: spokefs
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end }}

{{/* (root, component, suffix): the name and labels of an object. */}}
{{- define "spokefs.clusterMetadata" -}}
{{- $root := first . -}}
name: {{ $root.Release.Name }}-{{ last . }}
labels:
  {{- include "spokefs.selector" (initial .) | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
{{- end }}

{{/* (root, component, suffix): the same for an object in the release's namespace. It ends with the labels. */}}
{{- define "spokefs.metadata" -}}
namespace: {{ (first .).Release.Namespace | quote }}
{{ include "spokefs.clusterMetadata" . }}
{{- end }}

{{/* (root, suffix): the DNS name of a Service. */}}
{{- define "spokefs.host" -}}
{{- $root := first . -}}
{{ $root.Release.Name }}-{{ last . }}.{{ $root.Release.Namespace }}.svc.{{ $root.Values.clusterDomain }}
{{- end }}

{{/* (root, key of images, tag or "") */}}
{{- define "spokefs.image" -}}
{{- $values := (first .).Values -}}
{{- $image := get $values.images (index . 1) -}}
{{- $public := ternary "" "registry.k8s.io" (eq (index . 1) "spokefs") -}}
{{- $missing := "images.spokefs.registry is required: set it to the HOST[/PATH] of a registry that has the spokefs image" -}}
{{- $registry := $image.registry | default $values.registry | default $public | required $missing -}}
image: {{ printf "%s/%s:%s" $registry $image.repository (last . | default $image.tag) | quote }}
imagePullPolicy: {{ $values.imagePullPolicy }}
{{- end }}

{{/* (root, the values of a component): what all pods have in common. */}}
{{- define "spokefs.pod" -}}
enableServiceLinks: false
{{- with (first .).Values.imagePullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
nodeSelector: {{ merge (dict) (default dict (last .).nodeSelector) (dict "kubernetes.io/os" "linux") | toJson }}
{{- with (last .).tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with (last .).priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* What the pods of the spoke's DaemonSet and of the CSI node plugin have in common. */}}
{{- define "spokefs.nodePod" -}}
{{- $spoke := .Values.spoke -}}
{{- include "spokefs.pod" (list . (dict
  "nodeSelector" $spoke.nodeSelector
  "tolerations" ($spoke.tolerations | default (list (dict "operator" "Exists")))
  "priorityClassName" ($spoke.priorityClassName | default "system-node-critical"))) }}
automountServiceAccountToken: false
# When both pods are replaced at once, one holds the mounts until the other's successor has them.
terminationGracePeriodSeconds: 120
securityContext: {runAsUser: 0, runAsGroup: 0, seccompProfile: {type: RuntimeDefault}}
{{- end }}

{{- define "spokefs.nodeUpdates" -}}
type: {{ .Values.spoke.updateStrategy }}
{{- if eq .Values.spoke.updateStrategy "RollingUpdate" }}
rollingUpdate: {maxSurge: 0, maxUnavailable: {{ toJson .Values.spoke.maxUnavailable }}}
{{- end }}
{{- end }}

{{- define "spokefs.nonRoot" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "spokefs.unprivileged" -}}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* (spoke values): the mounts of the Secrets that the spoke's config file names, and their volumes. */}}
{{- define "spokefs.spokeSecretMounts" -}}
{{- if .tlsSecret }}
- {name: tls, mountPath: /run/tls, readOnly: true}
{{- end }}
{{- if .sftp.hostKeySecret }}
- {name: ssh, mountPath: /run/ssh, readOnly: true}
{{- end }}
{{- end }}

{{- define "spokefs.spokeSecrets" -}}
{{- with .tlsSecret }}
- {name: tls, secret: {secretName: {{ quote . }}, defaultMode: 288}}
{{- end }}
{{- with .sftp.hostKeySecret }}
- {name: ssh, secret: {secretName: {{ quote . }}, defaultMode: 288}}
{{- end }}
{{- end }}

{{- define "spokefs.probes" -}}
livenessProbe: {httpGet: {path: /healthz, port: metrics}, periodSeconds: 10, timeoutSeconds: 10, failureThreshold: 6}
readinessProbe: {httpGet: {path: /readyz, port: metrics}, periodSeconds: 5, timeoutSeconds: 5, failureThreshold: 3}
{{- end }}

{{/* (storage values): the volumes of a StatefulSet. */}}
{{- define "spokefs.claims" -}}
persistentVolumeClaimRetentionPolicy: {whenDeleted: {{ ternary "Delete" "Retain" .deleteOnUninstall }}, whenScaled: Retain}
volumeClaimTemplates:
  - metadata: {name: data}
    spec:
      accessModes: [ReadWriteOnce]
      {{- with .className }}
      storageClassName: {{ quote . }}
      {{- end }}
      resources: {requests: {storage: {{ quote .size }}}}
{{- end }}

{{/* (root, component): the headless Service that names a component's pods and leads to their metrics. */}}
{{- define "spokefs.podsService" -}}
apiVersion: v1
kind: Service
metadata:
  {{- include "spokefs.metadata" (append . (printf "%s-pods" (last .))) | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "spokefs.selector" . | nindent 4 }}
  ports:
    - {name: metrics, port: 9470, targetPort: metrics}
{{- end }}

{{/* The ports at which a spoke of kind StatefulSet serves clients, as YAML with the key "ports". */}}
{{- define "spokefs.clientPorts" -}}
{{- $spoke := .Values.spoke -}}
ports:
  - {name: nfs, port: 2049}
  - {name: portmap, port: 111}
  - {name: portmap-udp, port: 111, protocol: UDP}
  - {name: s3, port: 9000}
  {{- if $spoke.smb.enabled }}
  - {name: smb, port: 445}
  {{- end }}
  {{- if $spoke.sftp.enabled }}
  - {name: sftp, port: 2022}
  {{- end }}
  {{- if $spoke.http.enabled }}
  - {name: https, port: 8443}
  {{- end }}
  {{- if $spoke.ftp.enabled }}
  - {name: ftp, port: 2121}
  {{- range until (int $spoke.ftp.passivePorts) }}
  - {name: ftp-data-{{ . }}, port: {{ add 50000 . }}}
  {{- end }}
  {{- end }}
{{- end }}

{{- /* The variable that makes a node's memory budget follow its request, given its resources. Empty if they have a limit. */}}
{{- define "spokefs.memoryRequest" -}}
{{- $limit := get (default dict (get (default dict .) "limits")) "memory" }}
{{- $request := get (default dict (get (default dict .) "requests")) "memory" }}
{{- if and $request (not $limit) -}}
{{- $text := kindIs "string" $request | ternary $request (toString (int64 $request)) -}}
- {name: SPOKEFS_MEMORY_REQUEST, value: {{ mul (include "spokefs.mebibytes" $text) 1048576 | quote }}}
{{- end }}
{{- end }}

{{- /*
The parent of a spoke's hostPath if a cache directory is below it too, given the values below spoke. The cache takes over the
journal's files by hard links, which work only within one mount.
*/}}
{{- define "spokefs.sharedDir" -}}
{{- $parent := dir (clean .hostPath) }}
{{- $shared := "" }}
{{- range .cacheDirs }}{{ if hasPrefix (print $parent "/") . }}{{ $shared = $parent }}{{ end }}{{ end }}
{{- $shared }}
{{- end }}
