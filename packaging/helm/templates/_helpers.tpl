{{/* The common label, and the selector. It cannot change: Kubernetes refuses another selector for a StatefulSet that exists. */}}
{{- define "foxmq.labels" -}}
{app.kubernetes.io/name: {{ quote .Release.Name }}}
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
{{- if .Values.prometheus.enabled }}{{ $_ := set $files "tokens.toml" "" }}{{/* files.yaml fills it */}}{{ end }}
{{- toJson $files }}
{{- end }}

{{/* What the pods of the nodes and of the job have in common. */}}
{{- define "foxmq.pod" -}}
securityContext:
  runAsNonRoot: true
  runAsUser: 65532
  runAsGroup: 65532
  fsGroup: 65532
  seccompProfile: {type: RuntimeDefault}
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
