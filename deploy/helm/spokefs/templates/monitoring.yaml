{{- $monitoring := .Values.monitoring }}
{{- define "spokefs.monitoringMetadata" -}}
{{- $root := first . -}}
{{- $metadata := include "spokefs.metadata" (list $root "monitoring" (index . 1)) | fromYaml -}}
{{ merge $metadata (dict "labels" $root.Values.monitoring.labels) (dict "labels" (last .)) | toYaml }}
{{- end }}
{{- if $monitoring.serviceMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  {{- include "spokefs.monitoringMetadata" (list . "metrics" dict) | nindent 2 }}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: spokefs, app.kubernetes.io/instance: {{ quote .Release.Name }}}
  endpoints:
    - port: metrics
      # The alerts know the job by this name, and spokefs has a label "namespace" of its own.
      honorLabels: true
      relabelings:
        - {action: replace, targetLabel: job, replacement: spokefs}
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
        - {action: labeldrop, regex: namespace}
{{- end }}
{{- if $monitoring.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  {{- include "spokefs.monitoringMetadata" (list . "alerts" dict) | nindent 2 }}
spec:
  {{- .Files.Get "monitoring/alerts.yml" | required "the chart lacks monitoring/alerts.yml: copy it with its links resolved" | nindent 2 }}
{{- end }}
{{- if $monitoring.dashboards }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "spokefs.monitoringMetadata" (list . "dashboards" (dict "grafana_dashboard" "1")) | nindent 2 }}
data:
  {{- (.Files.Glob "monitoring/*.json").AsConfig | nindent 2 }}
{{- end }}
