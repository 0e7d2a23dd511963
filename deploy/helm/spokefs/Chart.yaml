apiVersion: v2
name: spokefs
description: A distributed caching file system, with a hub, spokes and a CSI driver
type: application
# 'make docs' copies both versions from cmd/spokefs/version.go.
version: "0.7.0-dev"
appVersion: "0.7.0-dev"
kubeVersion: ">=1.28.0-0"
