package conns

import (
	"net"
	"time"

	"github.com/spokefs/spokefs/fabric/caller"
)

// Waiting returns the caller.Waiting of a request that arrived on a socket at the given time.
func Waiting(socket net.Conn, arrived time.Time) caller.Waiting {
	return func(within time.Duration) bool { return time.Since(arrived) <= within && !HungUp(socket) }
}

// Waiting is a caller.Waiting for a protocol in which anything that the client sends shows that it is still there.
func (c *Conn) Waiting(within time.Duration) bool {
	return time.Since(epoch)-time.Duration(c.heard.Load()) <= within && !HungUp(c.Conn)
}
