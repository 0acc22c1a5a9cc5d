apiVersion: v2
name: ipfs-kit
description: An IPFS cluster with a gateway and a dashboard
version: 0.1.0
appVersion: 0.1.0
kubeVersion: ">=1.27.0-0"
