apiVersion: v2
name: spokefs
description: A distributed caching file system, with a hub, spokes and a CSI driver
type: application
version: 0.1.0
appVersion: dev
kubeVersion: ">=1.28.0-0"
