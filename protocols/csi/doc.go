// Package csi is the driver for Kubernetes' Container Storage Interface (docs/operate/csi.md).
//
// The controller keeps no state: a volume is a directory with a quota and a portal, and exists exactly when its portal
// does. The node service serves no files: it asks the node's spoke to mount a portal, and binds that mount into pods. It
// learns what is mounted from the kernel's table, and bounds every call that a mount has to answer.
package csi
