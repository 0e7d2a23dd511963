// Package smb serves portals over SMB by running Samba's smbd on FUSE mounts of them.
//
// smbd runs in a sandbox (sandbox_linux.go): a mount namespace in which /run and the user database are the spoke's own,
// and a PID namespace that ends with the spoke. The mounts, the configuration and all of Samba's state exist only
// there, in memory.
//
// Once a second, the server works out from the portals and users what should be served (plan.go), writes it down for
// Samba if it has changed (files.go), and ends the connections (rights.go) and sessions (tickets.go) whose rights have
// changed. shared.go says how a share differs from its portal.
package smb
