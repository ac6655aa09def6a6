apiVersion: v2
name: chronikd
description: A Kafka-compatible broker
type: application
kubeVersion: ">=1.28.0-0"
# scripts/package puts the release's version into both.
version: 0.0.0
appVersion: latest
