{{- $name := .Release.Name }}
{{- $files := include "foxmq.files" . | fromJson }}
{{- $tls := .Values.tls }}
{{- $prometheus := .Values.prometheus -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ quote $name }}
  labels: {app.kubernetes.io/name: {{ quote $name }}, app.kubernetes.io/version: {{ quote .Chart.AppVersion }}}
spec:
  replicas: {{ .Values.members }}
  serviceName: {{ $name }}-nodes
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{ include "foxmq.labels" . }}
  template:
    metadata:
      labels: {{ include "foxmq.labels" . }}
      {{- with .Values.files.foxmq }}
      annotations: {checksum/settings: {{ sha256sum . | quote }}} # a node reads its settings only when it starts
      {{- end }}
    spec:
      automountServiceAccountToken: false
      {{- include "foxmq.pod" . | nindent 6 }}
      topologySpreadConstraints: # two nodes on one machine would fail together
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{ include "foxmq.labels" . }}
      containers:
        - name: foxmq
          image: {{ quote .Values.image }}
          args: [run, /etc/foxmq, --data-dir, /data, --secret-key-file, /key.pem]
          env:
            - {name: FOXMQ_CLUSTER_ADDR, value: "0.0.0.0:19793"}
            - {name: SSL_CERT_DIR, value: "/etc/ssl/certs:/etc/foxmq/authorities"}
            - name: NUMBER
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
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
            - name: FOXMQ_ADMIN_TOKEN
              valueFrom:
                secretKeyRef: {name: {{ $name }}-files, key: admin-token}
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
            - {name: cluster, containerPort: 19793, protocol: UDP}
          readinessProbe: # for clients
            exec: {command: [/foxmq, health]}
            timeoutSeconds: 5
          livenessProbe: # a node that waits for others must not be restarted
            exec: {command: [/foxmq, health, --live]}
            timeoutSeconds: 5
            failureThreshold: 6
          {{- include "foxmq.container" . | nindent 10 }}
          volumeMounts:
            - {name: configuration, mountPath: /etc/foxmq, readOnly: true}
            - {name: secrets, mountPath: /etc/foxmq/secrets, readOnly: true}
            - {name: authorities, mountPath: /etc/foxmq/authorities, readOnly: true}
            - {name: keys, mountPath: /key.pem, subPathExpr: key_$(NUMBER).pem, readOnly: true}
            - {name: data, mountPath: /data}
            {{- if $tls.secretName }}
            - {name: tls, mountPath: /tls, readOnly: true}
            {{- end }}
      volumes:
        {{- $all := list "address-book.toml" "users.toml" "permissions.toml" "foxmq.toml" "tokens.toml" "bridges.toml" }}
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
        - name: keys
          secret: {secretName: {{ quote $name }}}
        {{- with $tls.secretName }}
        - name: tls
          secret: {secretName: {{ quote . }}, defaultMode: 0440}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size }}}
