{{- /* Their pods have a name label of their own, or the disruption budget would count them as members. */}}
{{- if and .Values.followers (not .Values.maintenance) }}
{{- $name := print .Release.Name "-followers" -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
  labels: {app.kubernetes.io/name: {{ $name }}, app.kubernetes.io/version: {{ quote .Chart.AppVersion }}}
spec:
  {{- if ne (toString .Values.followers) "external" }}
  replicas: {{ .Values.followers }}
  {{- end }}
  strategy: # one at a time, so that the others have room for its clients
    rollingUpdate: {maxSurge: 1, maxUnavailable: 0}
  selector:
    matchLabels: {app.kubernetes.io/name: {{ $name }}}
  template:
    {{- include "foxmq.node" (dict "Release" .Release "Values" .Values "follower" true) | nindent 4 }}
{{- end }}
