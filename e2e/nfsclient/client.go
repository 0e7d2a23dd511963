// Package nfsclient is a plain NFSv3 client for tests and demonstrations: one connection, one call at
// a time, no cache. It forwards to the client that the spokefs binary uses for its benchmarks.
package nfsclient

import "github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"

// Entry is one name of a directory.
type Entry = nfsclient.Entry

// Client is one connection. Calls must not overlap.
type Client = nfsclient.Client

// Dial connects to addr ("host:port") and mounts an export ("/portal") as the user of this process.
func Dial(addr, export string) (*Client, error) { return nfsclient.Dial(addr, export) }

// DialAs is Dial as another user.
func DialAs(addr, export string, uid, gid uint32) (*Client, error) {
	return nfsclient.DialAs(addr, export, uid, gid)
}
