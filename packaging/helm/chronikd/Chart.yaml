apiVersion: v2
name: chronikd
description: A Kafka-compatible broker
type: application
kubeVersion: ">=1.28.0-0"
# scripts/package puts the build's version into both. Here, appVersion is the one tag that the
# images of all commits have.
version: 1.3.0
appVersion: latest
