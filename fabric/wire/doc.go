// Package wire carries the calls of spoke nodes to the hub, as gRPC over mutual TLS 1.3 (docs/internals/protocols/wire.md).
// Content travels on the same port, in the framing of package bulk (bulkcall.go).
// [Server] is the hub's end. [Client] and [Conn] are the spoke's, and a Conn implements spoke.Hub.
//
// # Authorization
//
// A table says who may call each method, and a server does not start if a method is missing from it. Hello, Join and
// Certify accept anyone. The others need a spoke certificate that is valid at the time of the call, not just when the
// connection began. Session calls also carry a ticket, whose certificate, namespace and secret must be the session's.
// Connections without a certificate are tightly limited (anonymous.go).
//
// # Connections and classes
//
// A client has one connection for calls that must not wait (Renew, Events, Ack), one for other calls, and several for
// content. Large messages are compressed (compress.go), blobs travel in their stored form (frame.go), and transfers
// that a caller waits for go first (classes.go).
//
// # Broken connections
//
// The server only caches sessions and asks its Deps for those it does not know, so a ticket outlives connections,
// servers and leader changes. A call that a broken connection ends returns Unavailable and may be retried. Fetches and
// puts are resumed here, a bounded number of times.
//
// # Locks and goroutines
//
// Server.mu guards the cached sessions, Client.mu the hub nodes, and sendOrder.mu the frames being sent. No call is
// made under any of them. An unauthenticated connection has a timer and a shaped one has four goroutines, which end
// with it.
package wire
