{{- if .Values.hub.enabled }}
{{- $plan := include "spokefs.plan" . | fromJson }}
{{- $secrets := list $plan.recovery_key_secret }}
# The hub writes its recovery key here. A restore needs it, so it outlasts the release.
apiVersion: v1
kind: Secret
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub-recovery") | nindent 2 }}
  annotations: {helm.sh/resource-policy: keep}
type: Opaque
---
{{- range concat $plan.join_token $plan.api_token }}
{{- $secrets = append $secrets .secret }}
# The hub fills this Secret and renews its token.
apiVersion: v1
kind: Secret
metadata:
  {{- include "spokefs.metadata" (list $ "token" (trimPrefix (print $.Release.Name "-") .secret)) | nindent 2 }}
type: Opaque
---
{{- end }}
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub") | nindent 2 }}
  annotations: {{ default dict .Values.hub.serviceAccountAnnotations | toJson }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub") | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], resourceNames: {{ toJson $secrets }}, verbs: [get, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  {{- include "spokefs.metadata" (list . "hub" "hub") | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ .Release.Name }}-hub}
subjects:
  - {kind: ServiceAccount, name: {{ .Release.Name }}-hub, namespace: {{ quote .Release.Namespace }}}
{{- end }}
