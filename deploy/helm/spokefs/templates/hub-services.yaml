{{- if .Values.hub.enabled }}
{{- $external := .Values.hub.external }}
{{ include "spokefs.podsService" (list . "hub") }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub") | nindent 2 }}
spec:
  selector:
    {{- include "spokefs.selector" (list . "hub") | nindent 4 }}
  ports:
    - {name: spokes, port: 7070, targetPort: spokes}
    - {name: api, port: 7443, targetPort: api}
{{- range $i, $_ := $external.hosts }}
---
# A spoke is sent to the node that leads its namespace, so each node needs an address of its own.
apiVersion: v1
kind: Service
metadata:
  {{- include "spokefs.metadata" (list $ "hub" (printf "hub-%d" $i)) | nindent 2 }}
  annotations: {{ toJson $external.annotations }}
spec:
  type: {{ $external.type }}
  {{- if eq $external.type "LoadBalancer" }}
  loadBalancerSourceRanges: {{ toJson $external.sourceRanges }}
  externalTrafficPolicy: Local
  {{- end }}
  publishNotReadyAddresses: true
  selector:
    {{- include "spokefs.selector" (list $ "hub") | nindent 4 }}
    statefulset.kubernetes.io/pod-name: {{ $.Release.Name }}-hub-{{ $i }}
  ports:
    - {name: spokes, port: 7070, targetPort: spokes}
    - {name: api, port: 7443, targetPort: api}
{{- end }}
{{- end }}
