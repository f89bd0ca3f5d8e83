apiVersion: v2
name: foxmq
description: An MQTT broker whose nodes agree on one order of messages
version: 0.1.0
kubeVersion: ">=1.28.0-0" # a pod finds its key by the label apps.kubernetes.io/pod-index
