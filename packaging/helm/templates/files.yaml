{{- $files := include "foxmq.files" . | fromJson }}
{{- if $files }}
{{- $name := print .Release.Name "-files" }}
{{- if .Values.prometheus.enabled }}
{{- $old := default dict (lookup "v1" "Secret" .Release.Namespace $name).data }}
{{- range list "admin-token" "prometheus-token" }}
{{- $_ := set $files . (get $old . | b64dec | default (print "foxmq_" (randAlphaNum 26))) }}
{{- end }}
{{- $viewer := printf "\n[prometheus]\nrole = \"viewer\"\nsha256 = %q\n" (get $files "prometheus-token" | sha256sum) }}
{{- if regexMatch "(?m)^\\s*\\[prometheus\\]" (get $files "tokens.toml") }}
{{- fail "the chart adds a token named prometheus: rename or remove the one in files.tokens" }}
{{- end }}
{{- $_ := set $files "tokens.toml" (print (get $files "tokens.toml") $viewer) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels: {{ include "foxmq.labels" . }}
data:
  {{- range $file, $text := $files }}
  {{ $file }}: {{ b64enc $text | quote }}
  {{- end }}
{{- end }}
