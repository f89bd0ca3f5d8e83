apiVersion: v2
name: foxmq
description: An MQTT broker whose nodes agree on one order of messages
# `make manifest` sets both to the number of FoxMQ's release.
version: 0.7.0
appVersion: 0.7.0
kubeVersion: ">=1.28.0-0" # a pod finds its key by the label apps.kubernetes.io/pod-index
