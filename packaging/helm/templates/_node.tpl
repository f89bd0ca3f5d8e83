{{/* The pod template of a member, or with .follower of a follower. Both have the same configuration. */}}
{{- define "foxmq.node" -}}
{{- $name := .Release.Name }}
{{- $workload := ternary (print $name "-followers") $name .follower | quote }}
{{- $files := include "foxmq.files" . | fromJson }}
{{- $tls := .Values.tls }}
{{- $prometheus := .Values.prometheus }}
{{- $backups := ternary dict (default dict .Values.backups) .follower }}
{{- $tokenKey := include "foxmq.adminTokenKey" . }}
{{- /* An upgrade with --reuse-values lacks this value. */}}
{{- $stopWait := int (ternary .Values.stopWaitSeconds 120 (hasKey .Values "stopWaitSeconds")) }}
{{- /* Fewer than four members lose the quorum with any restart. */}}
{{- $waits := and $stopWait (ge (int .Values.members) 4) (not .follower) (not .Values.maintenance) }}
{{- $ownToken := and $prometheus.enabled (not $tokenKey) -}}
metadata:
  labels: {app.kubernetes.io/name: {{ $workload }}, foxmq/cluster: {{ quote $name }}}
  {{- with .Values.files.foxmq }}
  annotations: {checksum/settings: {{ sha256sum . | quote }}} # a node reads its settings only when it starts
  {{- end }}
spec:
  automountServiceAccountToken: false
  {{- if $waits }}
  terminationGracePeriodSeconds: {{ add $stopWait 40 }} # the wait, its last question, and the node's own stop
  {{- end }}
  {{- include "foxmq.pod" . | nindent 2 }}
  topologySpreadConstraints: # two nodes on one machine would fail together
    - maxSkew: 1
      topologyKey: kubernetes.io/hostname
      whenUnsatisfiable: ScheduleAnyway
      labelSelector:
        matchLabels: {app.kubernetes.io/name: {{ $workload }}}
  {{- if $ownToken }}
  initContainers: # the admin listener needs a token, and the members' would let this pod administer the cluster
    - name: token
      image: {{ quote .Values.image }}
      args: [token, generate, /token/admin]
      {{- include "foxmq.container" . | nindent 6 }}
      volumeMounts:
        - {name: token, mountPath: /token}
  {{- end }}
  containers:
    - name: foxmq
      image: {{ quote .Values.image }}
      {{- if .Values.maintenance }}
      # The image has no sleep. This command waits for input that never comes, and leaves the volume alone.
      args: [restore, --check, "-"]
      stdin: true
      {{- else }}
      args: [run, /etc/foxmq]
      {{- end }}
      env: # variables, unlike flags, also reach the probes and the commands of kubectl exec
        - {name: FOXMQ_DATA_DIR, value: /data}
        {{- if .follower }}
        - {name: FOXMQ_JOIN_FILE, value: /join/token}
        {{- else }}
        - {name: FOXMQ_SECRET_KEY_FILE, value: /key.pem}
        - {name: FOXMQ_CLUSTER_ADDR, value: "0.0.0.0:19793"}
        - name: NUMBER
          valueFrom:
            fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
        {{- end }}
        {{- if $backups.claimName }}
        - {name: FOXMQ_BACKUP_DIR, value: /backups}
        {{- end }}
        {{- with $backups.every }}
        - {name: FOXMQ_BACKUP_EVERY, value: {{ quote . }}}
        {{- end }}
        {{- with $backups.keep }}
        - {name: FOXMQ_BACKUP_KEEP, value: {{ quote . }}}
        {{- end }}
        - {name: SSL_CERT_DIR, value: "/etc/ssl/certs:/etc/foxmq/authorities"}
        {{- if $tls.secretName }}
        - {name: FOXMQ_MQTTS, value: "true"}
        - {name: FOXMQ_TLS_CERT_FILE, value: /tls/tls.crt}
        - {name: FOXMQ_TLS_KEY_FILE, value: /tls/tls.key}
        {{- end }}
        {{- if $tls.only }}
        - {name: FOXMQ_MQTT_ADDR, value: "127.0.0.1:1883"}
        {{- end }}
        {{- if $prometheus.enabled }}
        - {name: FOXMQ_ADMIN_ADDR, value: "0.0.0.0:9883"}
        {{- if $ownToken }}
        - {name: FOXMQ_ADMIN_TOKEN_FILE, value: /token/admin}
        {{- else }}
        - name: FOXMQ_ADMIN_TOKEN
          valueFrom:
            secretKeyRef: {name: {{ include "foxmq.tokens" . }}, key: {{ $tokenKey }}}
        {{- end }}
        {{- if $prometheus.tlsConfig }}
        - {name: FOXMQ_ADMIN_TLS, value: "true"}
        {{- end }}
        {{- end }}
      ports:
        {{- if not $tls.only }}
        - {name: mqtt, containerPort: 1883}
        {{- end }}
        {{- if $tls.secretName }}
        - {name: mqtts, containerPort: 8883}
        {{- end }}
        {{- if $prometheus.enabled }}
        - {name: admin, containerPort: 9883}
        {{- end }}
        {{- if not .follower }}
        - {name: cluster, containerPort: 19793, protocol: UDP}
        {{- end }}
      {{- if not .Values.maintenance }}
      readinessProbe: # for clients
        exec: {command: [/foxmq, health, /etc/foxmq]}
        timeoutSeconds: 5
      livenessProbe: # a node that waits for others must not be restarted
        exec: {command: [/foxmq, health, --live, /etc/foxmq]}
        timeoutSeconds: 5
        failureThreshold: 6
        {{- if $waits }}
        terminationGracePeriodSeconds: 30 # a node that hangs cannot answer the question below
        {{- end }}
      {{- end }}
      {{- if $waits }}
      lifecycle:
        preStop: # a rolling update ignores the disruption budget, and may delete this pod while another is down
          exec: {command: [/foxmq, health, --spare, --before-restart, --wait, {{ $stopWait }}s, /etc/foxmq]}
      {{- end }}
      {{- include "foxmq.container" . | nindent 6 }}
      volumeMounts:
        - {name: configuration, mountPath: /etc/foxmq, readOnly: true}
        - {name: configuration, mountPath: /foxmq.d, readOnly: true} # where commands look for settings
        - {name: secrets, mountPath: /etc/foxmq/secrets, readOnly: true}
        - {name: authorities, mountPath: /etc/foxmq/authorities, readOnly: true}
        {{- if .follower }}
        - {name: join, mountPath: /join, readOnly: true}
        {{- else }}
        - {name: keys, mountPath: /key.pem, subPathExpr: key_$(NUMBER).pem, readOnly: true}
        {{- end }}
        - {name: data, mountPath: /data}
        {{- if $backups.claimName }}
        - {name: backups, mountPath: /backups}
        {{- end }}
        {{- if $tls.secretName }}
        - {name: tls, mountPath: /tls, readOnly: true}
        {{- end }}
        {{- if $ownToken }}
        - {name: token, mountPath: /token, readOnly: true}
        {{- end }}
  volumes:
    {{- $all := list "address-book.toml" "users.toml" "permissions.toml" "foxmq.toml" "tokens.toml" "bridges.toml" "trust.toml" }}
    - name: configuration # changed users and permissions take effect without a restart
      {{- if $files }}
      projected:
        sources:
          - secret:
              name: {{ quote $name }}
              optional: true
              items:
                {{- range $all }}
                {{- if not (hasKey $files .) }}
                - {key: {{ . }}, path: {{ . }}}
                {{- end }}
                {{- end }}
          - secret:
              name: {{ $name }}-files
              items:
                {{- range $file, $_ := $files }}
                - {key: {{ $file }}, path: {{ $file }}}
                {{- end }}
      {{- else }}
      secret:
        secretName: {{ quote $name }}
        optional: true # all files but the first; without an address book the node does not start
        items:
          {{- range $all }}
          - {key: {{ . }}, path: {{ . }}}
          {{- end }}
      {{- end }}
    - name: secrets # the node reads them as a member of fsGroup
      {{- $own := .Values.secrets.files }}
      secret: {secretName: {{ default (print $name "-secrets") $own | quote }}, optional: {{ not $own }}, defaultMode: 0440}
    - name: authorities
      {{- $own = .Values.secrets.authorities }}
      secret: {secretName: {{ default (print $name "-authorities") $own | quote }}, optional: {{ not $own }}}
    {{- if .follower }}
    - name: join # the pod waits until this Secret exists
      secret: {secretName: {{ $name }}-join, items: [{key: token, path: token}], defaultMode: 0440}
    {{- else }}
    - name: keys
      secret: {secretName: {{ quote $name }}}
    {{- end }}
    {{- with $backups.claimName }}
    - name: backups # shared, since all members must restore the same file
      persistentVolumeClaim: {claimName: {{ quote . }}}
    {{- end }}
    {{- with $tls.secretName }}
    - name: tls
      secret: {secretName: {{ quote . }}, defaultMode: 0440}
    {{- end }}
    {{- if .follower }}
    - name: data # a new pod joins as a new follower, and fetches the state
      emptyDir: {}
    {{- end }}
    {{- if $ownToken }}
    - name: token
      emptyDir: {}
    {{- end }}
{{- end }}
