//go:build !linux

package node

import "net"

func peerOf(*net.UnixConn) string { return unknownPeer }
