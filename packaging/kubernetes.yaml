# A cluster on Kubernetes without Helm, in the current namespace. First make its address book, keys and a user, and a Secret of them:
#
#   foxmq address-book from-list foxmq-0.foxmq-nodes:19793 foxmq-1.foxmq-nodes:19793 foxmq-2.foxmq-nodes:19793 foxmq-3.foxmq-nodes:19793
#   foxmq user add alice
#   kubectl create secret generic foxmq --from-file=foxmq.d
#
# Two more Secrets are optional: the files that bridges and user sources name, and certificate authorities besides the public ones.
#
#   kubectl create secret generic foxmq-secrets --from-file=foxmq.d/secrets
#   kubectl create secret generic foxmq-authorities --from-file=foxmq.d/authorities
#
# The first is at /etc/foxmq/secrets; user sources must name its files by their full path. Restart the pods after a change of the second.
#
# Clients connect to the service foxmq, port 1883. To start with another number of nodes, change the address book and `replicas`.
# To scale a running cluster, see docs/reference/containers.md.
#
# Generated from the chart in helm/ by `make manifest`. Edit the chart, or the text above.
---
# Less than a third of the nodes may be away: with 4 nodes one, with 7 two. The number is rounded up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: "foxmq"
  labels: {app.kubernetes.io/name: "foxmq"}
spec:
  minAvailable: 67%
  selector:
    matchLabels: {app.kubernetes.io/name: "foxmq"}
---
apiVersion: v1
kind: Service
metadata:
  name: "foxmq"
  labels: {app.kubernetes.io/name: "foxmq"}
spec:
  selector: {app.kubernetes.io/name: "foxmq"}
  ports:
    - {name: mqtt, port: 1883}
---
# Gives each node a name that stays. It must resolve before the node is ready, since that takes the others.
apiVersion: v1
kind: Service
metadata:
  name: foxmq-nodes
  labels: {app.kubernetes.io/name: "foxmq"}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: "foxmq"}
  ports:
    - {name: cluster, port: 19793, protocol: UDP}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: "foxmq"
  labels: {app.kubernetes.io/name: "foxmq", app.kubernetes.io/version: "0.7.0"}
spec:
  replicas: 4
  serviceName: foxmq-nodes
  podManagementPolicy: Parallel
  selector:
    matchLabels: {app.kubernetes.io/name: "foxmq"}
  template:
    metadata:
      labels: {app.kubernetes.io/name: "foxmq", foxmq/cluster: "foxmq"}
    spec:
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: 160 # the wait, its last question, and the node's own stop
      securityContext:
        fsGroup: 65532
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints: # two nodes on one machine would fail together
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: "foxmq"}
      containers:
        - name: foxmq
          image: "foxmq:latest"
          args: [run, /etc/foxmq]
          env: # variables, unlike flags, also reach the probes and the commands of kubectl exec
            - {name: FOXMQ_DATA_DIR, value: /data}
            - {name: FOXMQ_SECRET_KEY_FILE, value: /key.pem}
            - {name: FOXMQ_CLUSTER_ADDR, value: "0.0.0.0:19793"}
            - name: NUMBER
              valueFrom:
                fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}
            - {name: SSL_CERT_DIR, value: "/etc/ssl/certs:/etc/foxmq/authorities"}
          ports:
            - {name: mqtt, containerPort: 1883}
            - {name: cluster, containerPort: 19793, protocol: UDP}
          readinessProbe: # for clients
            exec: {command: [/foxmq, health, /etc/foxmq]}
            timeoutSeconds: 5
          livenessProbe: # a node that waits for others must not be restarted
            exec: {command: [/foxmq, health, --live, /etc/foxmq]}
            timeoutSeconds: 5
            failureThreshold: 6
            terminationGracePeriodSeconds: 30 # a node that hangs cannot answer the question below
          lifecycle:
            preStop: # a rolling update ignores the disruption budget, and may delete this pod while another is down
              exec: {command: [/foxmq, health, --spare, --before-restart, --wait, 120s, /etc/foxmq]}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: configuration, mountPath: /etc/foxmq, readOnly: true}
            - {name: configuration, mountPath: /foxmq.d, readOnly: true} # where commands look for settings
            - {name: secrets, mountPath: /etc/foxmq/secrets, readOnly: true}
            - {name: authorities, mountPath: /etc/foxmq/authorities, readOnly: true}
            - {name: keys, mountPath: /key.pem, subPathExpr: key_$(NUMBER).pem, readOnly: true}
            - {name: data, mountPath: /data}
      volumes:
        - name: configuration # changed users and permissions take effect without a restart
          secret:
            secretName: "foxmq"
            optional: true # all files but the first; without an address book the node does not start
            items:
              - {key: address-book.toml, path: address-book.toml}
              - {key: users.toml, path: users.toml}
              - {key: permissions.toml, path: permissions.toml}
              - {key: foxmq.toml, path: foxmq.toml}
              - {key: tokens.toml, path: tokens.toml}
              - {key: bridges.toml, path: bridges.toml}
              - {key: trust.toml, path: trust.toml}
        - name: secrets # the node reads them as a member of fsGroup
          secret: {secretName: "foxmq-secrets", optional: true, defaultMode: 0440}
        - name: authorities
          secret: {secretName: "foxmq-authorities", optional: true}
        - name: keys
          secret: {secretName: "foxmq"}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 10Gi}
