// Package admin is the server and the client of a node's admin API: JSON over HTTP, on a Unix socket in the node's
// data directory that only the node's user can open. The spokefs commands are its clients. It can read and write
// files for `spokefs ls`, `cat` and `cp`, but is not meant as a data path for applications.
//
// A node implements [Node], and optionally further interfaces such as [Inspector]. A spoke returns Unsupported for
// the operations that only a hub has.
package admin
