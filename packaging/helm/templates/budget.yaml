# Less than a third of the nodes may be away: with 4 nodes one, with 7 two. The number is rounded up.
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ quote .Release.Name }}
  labels: {{ include "foxmq.labels" . }}
spec:
  minAvailable: 67%
  selector:
    matchLabels: {{ include "foxmq.labels" . }}
