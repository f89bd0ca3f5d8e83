{{/* The common label, and the selector. It cannot change: Kubernetes refuses another selector for a StatefulSet that exists. */}}
{{- define "foxmq.labels" -}}
{app.kubernetes.io/name: {{ quote .Release.Name }}}
{{- end }}

{{/* Selects members and followers. Pods of earlier releases lack their common label, so it is used only with followers. */}}
{{- define "foxmq.allNodes" -}}
{{ if .Values.followers }}{foxmq/cluster: {{ quote .Release.Name }}}{{ else }}{{ include "foxmq.labels" . }}{{ end }}
{{- end }}

{{/* The configuration files that values provide, as JSON: their names, and their bytes in base64. */}}
{{- define "foxmq.files" -}}
{{- $files := dict }}
{{- range $name, $text := .Values.files }}
{{- if and $text (ne $text (toJson (list $text) | fromJsonArray | first)) }}{{/* Helm stores values as JSON, which damages other bytes */}}
{{- fail (printf "files.%s is not UTF-8: save it as UTF-8" $name) }}
{{- end }}
{{- if $text }}{{ $_ := set $files (print $name ".toml") (b64enc $text) }}{{ end }}
{{- end }}
{{- if include "foxmq.makesTokens" . }}{{ $_ := set $files "tokens.toml" "" }}{{/* files.yaml fills it */}}{{ end }}
{{- toJson $files }}
{{- end }}

{{/* Not empty if the chart makes the tokens for the admin listener. */}}
{{- define "foxmq.makesTokens" -}}
{{ if and .Values.prometheus.enabled (not .Values.prometheus.secretName) }}yes{{ end }}
{{- end }}

{{/* The Secret with admin-token and prometheus-token. */}}
{{- define "foxmq.tokens" -}}
{{ default (print .Release.Name "-files") .Values.prometheus.secretName | quote }}
{{- end }}

{{/* That Secret's key with the admin token of a member, or with .follower of a follower. Empty if it has none for followers. */}}
{{- define "foxmq.adminTokenKey" -}}
{{- if not .follower -}}
admin-token
{{- else if not .Values.prometheus.secretName -}}
follower-token
{{- else if .Values.prometheus.followerTokenKey -}}
{{ quote .Values.prometheus.followerTokenKey }}
{{- end }}
{{- end }}

{{/*
The Service's externalTrafficPolicy. Empty for a ClusterIP, where Kubernetes refuses the field. An upgrade keeps the present policy,
since Local would cut off clients that connect to a machine without a pod.
*/}}
{{- define "foxmq.trafficPolicy" -}}
{{- if ne .Values.service.type "ClusterIP" }}
{{- $present := dig "spec" "externalTrafficPolicy" "" (lookup "v1" "Service" .Release.Namespace .Release.Name) }}
{{- coalesce .Values.service.externalTrafficPolicy $present "Local" }}
{{- end }}
{{- end }}

{{/* What the pods of the nodes and of the job have in common. */}}
{{- define "foxmq.pod" -}}
{{- /* The defaults are not in values.yaml, which helm upgrade --reuse-values takes from the earlier chart. */}}
{{- $context := dict "runAsNonRoot" true "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532 "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- range $field, $value := .Values.podSecurityContext }}
{{- $_ := set $context $field $value }}
{{- if has (toJson $value) (list "null" `""`) }}{{ $_ = unset $context $field }}{{ end }}
{{- end }}
{{- if and $context.runAsNonRoot (eq (toJson $context.runAsUser) "0") }}
{{- fail "user 0 is root: choose another podSecurityContext.runAsUser, or set podSecurityContext.runAsNonRoot=false" }}
{{- end -}}
securityContext:
  {{- toYaml $context | nindent 2 }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with get $.Values $field }}
{{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* What all containers have in common. The job has the nodes' resources, since a namespace with a quota refuses pods without any. */}}
{{- define "foxmq.container" -}}
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- with .Values.resources }}
resources: {{ toJson . }}
{{- end }}
{{- end }}
