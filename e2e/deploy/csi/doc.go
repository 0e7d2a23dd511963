// Package csi tests the CSI driver as processes, with a real hub, spokes and mounts. The tests take the part of the
// kubelet and of the provisioner.
package csi
