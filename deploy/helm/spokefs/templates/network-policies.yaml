{{- /* (root, component): the start of a policy, up to its rules. */}}
{{- define "spokefs.policy" -}}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  {{- include "spokefs.metadata" (append . (last .)) | nindent 2 }}
spec:
  podSelector: {matchLabels: {{ include "spokefs.selector" . | fromYaml | toJson }}}
  policyTypes: [Ingress]
{{- end }}

{{- /* A rule without peers would admit everybody, so each list is tested before its rule is written. */}}
{{- $policy := .Values.networkPolicy }}
{{- if $policy.enabled }}
{{- $pods := dict }}
{{- range list "hub" "spoke" "csi-controller" }}
  {{- $_ := set $pods . (dict "podSelector" (dict "matchLabels" (include "spokefs.selector" (list $ .) | fromYaml))) }}
{{- end }}

{{- if .Values.hub.enabled }}
{{- $clients := default list $policy.hubClients }}
{{- range .Values.hub.external.sourceRanges }}{{ $clients = append $clients (dict "ipBlock" (dict "cidr" .)) }}{{ end }}
{{ include "spokefs.policy" (list . "hub") }}
  ingress:
    - ports: [{port: 7071}]
      from: {{ list $pods.hub | toJson }}
    - ports: [{port: 7070}]
      from: {{ concat (list $pods.hub $pods.spoke) $clients | toJson }}
    - ports: [{port: 7443}]
      from: {{ concat (list $pods.hub (get $pods "csi-controller")) $clients | toJson }}
    {{- with $policy.metricsClients }}
    - ports: [{port: 9470}]
      from: {{ toJson . }}
    {{- end }}
{{- end }}

{{- if .Values.spoke.enabled }}
{{ include "spokefs.policy" (list . "spoke") }}
  {{- $clients := $policy.spokeClients }}
  {{- range .Values.spoke.service.sourceRanges }}{{ $clients = append $clients (dict "ipBlock" (dict "cidr" .)) }}{{ end }}
  {{- $serves := and (not (include "spokefs.csi" .)) $clients }}
  {{- if or $serves $policy.metricsClients .Values.spoke.siteCache }}
  ingress:
    {{- if .Values.spoke.siteCache }}
    - ports: [{port: 7072}]
      from: {{ list $pods.spoke | toJson }}
    {{- end }}
    {{- with $serves }}
    - ports:
        {{- range (include "spokefs.clientPorts" $ | fromYaml).ports }}
        - {{ omit . "name" | toJson }}
        {{- end }}
      from: {{ toJson . }}
    {{- end }}
    {{- with $policy.metricsClients }}
    - ports: [{port: 9470}]
      from: {{ toJson . }}
    {{- end }}
  {{- end }}
{{- end }}

{{ include "spokefs.policy" (list . "upgrade-check") }}

{{- if include "spokefs.csi" . }}
{{ include "spokefs.policy" (list . "csi-node") }}
{{ include "spokefs.policy" (list . "csi-controller") }}
{{- end }}
{{- end }}
