apiVersion: v2
name: millrace
description: A cluster of Millrace, a durable Kafka-compatible broker
type: application
version: 0.10.0
appVersion: 0.10.0
kubeVersion: ">=1.28.0-0"
