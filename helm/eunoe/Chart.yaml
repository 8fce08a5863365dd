apiVersion: v2
name: eunoe
description: A replicated, encrypted, EU-resident chat store with verifiable erasure
type: application
version: 0.5.0
appVersion: 0.5.0
kubeVersion: ">=1.27.0-0"
