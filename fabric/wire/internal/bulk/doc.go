// Package bulk carries streams of large messages over one TLS connection ("The bulk protocol" in docs/internals/protocols/wire.md).
//
// It exists to copy less than HTTP/2 does. A sender encrypts a message from its own buffer, and a receiver gets the pooled
// buffer into which the message was decrypted. The package knows nothing of what the messages mean.
//
// # Goroutines and locks
//
// A connection has one goroutine that reads frames and one that writes encrypted bytes to the socket. Neither ever waits for
// a stream, so a stream that is not being read holds up no other. Conn.mu guards the connection and all its streams, and is
// never held across I/O.
package bulk
