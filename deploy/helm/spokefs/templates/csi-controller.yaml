{{- $csi := .Values.csi }}
{{- if include "spokefs.controller" . }}
{{- $name := print .Release.Name "-csi-controller" }}
{{- $sidecars := dict "provisioner" list }}
{{- if $csi.resizer }}{{ $_ := set $sidecars "resizer" (list "--handle-volume-inuse-error=false") }}{{ end }}
{{- if $csi.snapshotter }}{{ $_ := set $sidecars "snapshotter" (list "--feature-gates=CSIVolumeGroupSnapshot=false") }}{{ end }}
apiVersion: apps/v1
kind: Deployment
metadata:
  {{- include "spokefs.metadata" (list . "csi-controller" "csi-controller") | nindent 2 }}
spec:
  # Mounted volumes do not need the controller, so one is enough, and it needs no leader election.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels:
      {{- include "spokefs.selector" (list . "csi-controller") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "spokefs.selector" (list . "csi-controller") | nindent 8 }}
      annotations: {{ toJson $csi.controller.podAnnotations }}
    spec:
      {{- include "spokefs.pod" (list . $csi.controller) | nindent 6 }}
      serviceAccountName: {{ $name }}
      securityContext:
        {{- include "spokefs.nonRoot" . | nindent 8 }}
      containers:
        - name: controller
          {{- include "spokefs.image" (list . "spokefs" $csi.imageTag) | nindent 10 }}
          args:
            - csi
            - controller
            - --endpoint=unix:///csi/csi.sock
            {{- range $csi.api.urls | default (list (printf "https://%s:7443" (include "spokefs.host" (list . "hub")))) }}
            - {{ print "--api=" . | quote }}
            {{- end }}
            - --token-file=/run/api/token
            - --ca-file=/run/api/ca.crt
          {{- include "spokefs.unprivileged" . | nindent 10 }}
          resources: {{ toJson $csi.resources }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
            - {name: api, mountPath: /run/api, readOnly: true}
        {{- range $sidecar, $args := $sidecars }}
        - name: {{ $sidecar }}
          {{- include "spokefs.image" (list $ $sidecar "") | nindent 10 }}
          args: {{ concat (list "--csi-address=/csi/csi.sock" "--timeout=5m") $args | toJson }}
          {{- include "spokefs.unprivileged" $ | nindent 10 }}
          resources: {{ toJson $csi.resources }}
          volumeMounts:
            - {name: socket, mountPath: /csi}
        {{- end }}
      volumes:
        - {name: socket, emptyDir: {}}
        - name: api
          secret:
            secretName: {{ $csi.api.secret | default (print .Release.Name "-csi-" .Values.spoke.name) | quote }}
            items: [{key: token, path: token}, {key: ca.crt, path: ca.crt}]
            defaultMode: 288
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "spokefs.metadata" (list . "csi-controller" "csi-controller") | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  {{- include "spokefs.clusterMetadata" (list . "csi-controller" "csi-controller") | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [persistentvolumes], verbs: [get, list, watch, create, patch, delete]}
  - {apiGroups: [""], resources: [persistentvolumeclaims], verbs: [get, list, watch, update]}
  - {apiGroups: [""], resources: [events], verbs: [create, update, patch]}
  - {apiGroups: [storage.k8s.io], resources: [storageclasses], verbs: [get, list, watch]}
  {{- if $csi.resizer }}
  - {apiGroups: [""], resources: [persistentvolumeclaims/status], verbs: [patch]}
  - {apiGroups: [storage.k8s.io], resources: [volumeattributesclasses], verbs: [get, list, watch]}
  {{- end }}
  {{- if $csi.snapshotter }}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotclasses], verbs: [get, list, watch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshots], verbs: [get, list, watch, update]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents], verbs: [get, list, watch, update, patch]}
  - {apiGroups: [snapshot.storage.k8s.io], resources: [volumesnapshotcontents/status], verbs: [update, patch]}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  {{- include "spokefs.clusterMetadata" (list . "csi-controller" "csi-controller") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}, namespace: {{ quote .Release.Namespace }}}
{{- range $csi.storageClasses }}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata:
  name: {{ quote .name }}
  labels:
    {{- include "spokefs.selector" (list $ "csi-controller") | nindent 4 }}
  {{- if .default }}
  annotations: {storageclass.kubernetes.io/is-default-class: "true"}
  {{- end }}
provisioner: csi.spokefs.io
parameters:
  namespace: {{ .namespace | default (first $.Values.namespaces) | quote }}
  {{- range $key, $value := pick . "durable" "hold-max" "sync-on-close" "prefetch" "warm" "snapshot" "path" }}
  {{ $key }}: {{ quote $value }}
  {{- end }}
reclaimPolicy: {{ .reclaimPolicy | default "Delete" }}
allowVolumeExpansion: {{ $csi.resizer }}
{{- with .mountOptions }}
mountOptions: {{ toJson . }}
{{- end }}
{{- end }}
{{- if $csi.snapshotter }}
---
apiVersion: snapshot.storage.k8s.io/v1
kind: VolumeSnapshotClass
metadata:
  name: spokefs
  labels:
    {{- include "spokefs.selector" (list . "csi-controller") | nindent 4 }}
driver: csi.spokefs.io
deletionPolicy: Delete
{{- end }}
{{- end }}
