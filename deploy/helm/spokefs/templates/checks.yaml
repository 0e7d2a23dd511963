{{- /* Refuses the combinations of values that values.schema.json cannot describe. */}}
{{- $hub := .Values.hub }}
{{- $spoke := .Values.spoke }}
{{- $csi := .Values.csi }}
{{- if not (regexMatch "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$" .Release.Name) }}
  {{- fail "the release name must begin with a letter, and have at most 40 characters from a-z, 0-9 and -" }}
{{- end }}
{{- if not (or $hub.enabled $spoke.enabled) }}
  {{- fail "hub.enabled and spoke.enabled are both false" }}
{{- end }}

{{- /* The schema would answer a host name with this pattern. */}}
{{- $octet := `(25[0-5]|(2[0-4]|1[0-9]|[1-9])?[0-9])` }}
{{- $network := printf `^((%s\.){3}%[1]s/([12]?[0-9]|3[0-2])|[0-9a-f]*:[0-9a-f:]+/[0-9]{1,3})$` $octet }}
{{- range $name, $list := dict "hub.nfsClients" $hub.nfsClients "hub.external.sourceRanges" $hub.external.sourceRanges
  "spoke.service.sourceRanges" $spoke.service.sourceRanges }}
  {{- range $list }}
    {{- if not (regexMatch $network .) }}
      {{- fail (printf "%s: %q is not a network: use IP addresses and no host names, as in 10.0.0.0/8 or 10.1.2.3/32" $name .) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- if $hub.enabled }}
  {{- $_ := required "hub.bucket.name is required" $hub.bucket.name }}
  {{- $cloud := $hub.bucket.kind | default "s3" }}
  {{- if and (ne $cloud "s3") (or $hub.bucket.credentialsSecret $hub.bucket.region) }}
    {{- fail "hub.bucket.credentialsSecret and hub.bucket.region are for S3: name a workload identity in hub.serviceAccountAnnotations" }}
  {{- end }}
  {{- if and (eq $cloud "azure") (not $hub.bucket.endpoint) }}
    {{- fail "hub.bucket.endpoint is required for Azure: https://ACCOUNT.blob.core.windows.net" }}
  {{- end }}
  {{- if ne (empty (dig "standby" "address" "" $hub)) (empty (dig "standby" "bucket" "name" "" $hub)) }}
    {{- fail "hub.standby.address and hub.standby.bucket.name need each other" }}
  {{- end }}
  {{- if and $hub.isStandby (or $spoke.enabled $hub.restore (ne (int $hub.replicas) 1) (not $hub.external.hosts)) }}
    {{- fail "hub.isStandby needs hub.replicas=1, hub.external.hosts and spoke.enabled=false, and excludes hub.restore" }}
  {{- end }}
  {{- if or $spoke.joinSecret $csi.api.urls $csi.api.secret }}
    {{- fail "spoke.joinSecret and csi.api are for a hub elsewhere: set hub.enabled to false" }}
  {{- end }}
  {{- if $hub.external.hosts }}
    {{- if ne (len $hub.external.hosts) (int $hub.replicas) }}
      {{- fail (printf "hub.external.hosts needs one entry for each of the %d replicas" (int $hub.replicas)) }}
    {{- end }}
    {{- if not $hub.external.sourceRanges }}
      {{- fail "hub.external.sourceRanges is required with hub.external.hosts" }}
    {{- end }}
  {{- end }}
  {{- $names := ternary (list $spoke.name) (list) $spoke.enabled }}
  {{- range $hub.remoteSpokes }}
    {{- if has .name $names }}
      {{- fail (printf "hub.remoteSpokes: another spoke is called %s" .name) }}
    {{- end }}
    {{- $names = append $names .name }}
    {{- range .namespaces }}
      {{- if not (has . $.Values.namespaces) }}
        {{- fail (printf "hub.remoteSpokes: %s is not in namespaces" .) }}
      {{- end }}
    {{- end }}
  {{- end }}
  {{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace (print .Release.Name "-hub") }}
  {{- if and $running (not $hub.allowShrink) (lt (int $hub.replicas) (int $running.spec.replicas)) }}
    {{- fail "hub.replicas: remove the last nodes with 'spokefs hub remove' first, and then set hub.allowShrink" }}
  {{- end }}
{{- else }}
  {{- $_ := required "spoke.joinSecret is required without a hub" $spoke.joinSecret }}
  {{- if ne (empty $csi.api.urls) (empty $csi.api.secret) }}
    {{- fail "csi.api.urls and csi.api.secret need each other" }}
  {{- end }}
  {{- if and (include "spokefs.csi" .) $csi.storageClasses (not $csi.api.urls) }}
    {{- fail "csi.api is required without a hub, unless csi.storageClasses is empty" }}
  {{- end }}
{{- end }}

{{- if include "spokefs.csi" . }}
  {{- $names := list }}
  {{- range $csi.storageClasses }}
    {{- if has .name $names }}
      {{- fail (printf "csi.storageClasses has %s twice" .name) }}
    {{- end }}
    {{- $names = append $names .name }}
    {{- if and .namespace (not (has .namespace $.Values.namespaces)) }}
      {{- fail (printf "csi.storageClasses: %s is not in namespaces" .namespace) }}
    {{- end }}
    {{- if and $hub.enabled (or (eq .name $hub.storage.className) (and .default (not $hub.storage.className))) }}
      {{- fail (printf "hub.storage.className must name a class other than %s: the hub cannot store its metadata in itself" .name) }}
    {{- end }}
  {{- end }}
{{- else if $spoke.cacheDirs }}
  {{- fail "spoke.cacheDirs needs a spoke of kind DaemonSet" }}
{{- end }}

{{- range list "smb" "sftp" "ftp" "http" }}
  {{- if and (get $spoke .).enabled (include "spokefs.csi" $) }}
    {{- fail (printf "spoke.%s needs a spoke of kind StatefulSet" .) }}
  {{- end }}
{{- end }}
{{- if and $spoke.sftp.enabled (gt (int $spoke.replicas) 1) (not $spoke.sftp.hostKeySecret) }}
  {{- fail "spoke.sftp.hostKeySecret is required with several replicas, or clients would see the host key change" }}
{{- end }}
{{- if and $spoke.smb.enabled (not $spoke.imageTag) }}
  {{- fail "spoke.smb needs spoke.imageTag: the tag of an image that has Samba, from deploy/image/Dockerfile.samba" }}
{{- end }}

{{- /* Kubernetes would refuse this only after Helm has changed other objects. */}}
{{- range $part, $values := dict "hub" $hub "spoke" $spoke }}
  {{- $name := print $.Release.Name "-" $part }}
  {{- range dig "spec" "volumeClaimTemplates" list (lookup "apps/v1" "StatefulSet" $.Release.Namespace $name) }}
    {{- $size := .spec.resources.requests.storage }}
    {{- if and $values.enabled (ne (include "spokefs.mebibytes" $size) (include "spokefs.mebibytes" $values.storage.size)) }}
      {{- fail (printf "%s.storage.size was %s: grow the claims, and run 'kubectl delete statefulset %s --cascade=orphan' first" $part $size $name) }}
    {{- end }}
  {{- end }}
{{- end }}
