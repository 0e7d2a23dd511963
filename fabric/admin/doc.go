// Package admin is the server and the client of a node's admin API: JSON over HTTP, on a Unix socket in the node's
// data directory that only the node's user can open. The spokefs commands are its clients. It can read and write
// files for `spokefs ls`, `cat` and `cp`, but is not meant as a data path for applications.
//
// The routes and the client's methods are generated from cmd/spokefs/control/ops. A node implements [Node], and Handler also
// serves each further operation whose method it has. A spoke returns Unsupported for those that only a hub has.
package admin
