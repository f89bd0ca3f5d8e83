# The objects are named after the release, written NAME below. Give helm upgrade all your values again, or --reuse-values.

# The number of nodes that vote. Four tolerate one failure, and seven two. To change it later, see docs/reference/containers.md.
# Do not roll back to a revision with another number: Helm then checks nothing.
# With fewer than four, none may be away, so the disruption budget holds up every drain of their machines.
members: 4

# With four members or more, a member's pod waits up to this long before it stops, until the cluster can do without it
# (foxmq health --spare --before-restart). Then it stops all the same. 0: it does not ask.
stopWaitSeconds: 120

# The number of nodes that serve clients but do not vote, in the Deployment NAME-followers. Change it at any time. The value "external"
# leaves the number to kubectl scale or an autoscaler. They need a token in the Secret NAME-join: see docs/reference/containers.md.
followers: 0

image: foxmq:latest
imagePullSecrets: [] # such as [{name: registry}]

# Each node's volume. Kubernetes refuses a later change of these values; enlarge the claims data-NAME-N themselves.
storage:
  size: 10Gi
  className: "" # default: the cluster's default class

# Each member writes backups by itself, into /backups: see docs/reference/containers.md.
backups:
  claimName: "" # a PersistentVolumeClaim of your own turns them on; all members mount it, so it should be ReadWriteMany
  every: "" # such as 90m, 12h or 7d; default: 24h
  keep: "" # how many of its backups each member keeps; default: 7

# A job writes the address book and the nodes' keys into the Secret NAME, unless it exists. Helm never changes or deletes that Secret.
keys:
  job: true

# The pods keep their volumes but run no nodes, so that you can restore a backup: see docs/reference/containers.md.
maintenance: false

tls:
  secretName: "" # a Secret with tls.crt and tls.key turns on MQTT over TLS, at port 8883; renewals need no restart
  only: false # close port 1883 to everything outside the pod

# The text of configuration files, as from --set-file files.users=foxmq.d/users.toml. Adding or removing a file, or changing
# foxmq, restarts the pods one by one. Other changes arrive within about a minute. An empty one comes from the Secret NAME, if there.
files:
  foxmq: ""
  users: ""
  permissions: ""
  tokens: ""
  trust: "" # it does not protect against a captured pod, since the pods share secrets
  bridges: "" # foxmq bridge apply /etc/foxmq/bridges.toml, in a pod, gives them to the cluster

# The names of Secrets of your own. A Secret that is named here must exist. The defaults are mounted if they exist.
secrets:
  # Files for bridges and user sources, at /etc/foxmq/secrets. User sources must name them by their full path. Default: NAME-secrets.
  files: ""
  # Further certificate authorities, at /etc/foxmq/authorities. Restart the pods after a change. Default: NAME-authorities.
  authorities: ""

prometheus:
  # Opens the admin listener, port 9883, to other pods. The Secret NAME-files gets an admin-token, and a viewer's prometheus-token.
  # Followers get its follower-token instead of the members' admin-token. Upgrades keep all three.
  enabled: false
  # A Secret of your own with the first two tokens, for tools such as Argo CD, which would make new ones each time they render the chart.
  # Your tokens.toml must then list prometheus-token.
  secretName: ""
  followerTokenKey: "" # the key of the followers' admin token in that Secret; without it, each follower makes its own
  operator: true # add a PodMonitor and the alert rules, which need the Prometheus Operator
  labels: {} # by which your Prometheus selects these two, such as {release: monitoring}
  # The PodMonitor's tlsConfig, such as {serverName: mqtt.example.org}. It turns on TLS for the admin listener, with the certificate
  # of tls.secretName. Without it, the token crosses the pods' network in clear text.
  tlsConfig: {}

service:
  type: ClusterIP
  annotations: {}
  # For NodePort and LoadBalancer. Local keeps clients' addresses, unless the balancer opens its own connections. Cluster hides them.
  externalTrafficPolicy: "" # default: the policy that the Service has, or else Local
  loadBalancerSourceRanges: [] # the networks that the balancer admits; default: all

# Changes fields of the pods' securityContext, such as {runAsUser: 1000}. The value "" leaves a field out.
# The defaults are 65532 for runAsUser, runAsGroup and fsGroup, runAsNonRoot, and the runtime's seccompProfile.
podSecurityContext: {}

# As in a pod's spec.
resources: {}
nodeSelector: {}
tolerations: []
