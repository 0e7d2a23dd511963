// Package socket finds the socket of a connection, and saves system calls on it.
package socket

import "net"

// Below returns what lies below TLS, and below other layers that have its method NetConn.
func Below(c net.Conn) net.Conn {
	for {
		layer, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return c
		}
		c = layer.NetConn()
	}
}
