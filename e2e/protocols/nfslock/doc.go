// Package nfslock tests NFS locks with the Linux kernel's client, registration with rpcbind, and groups that the server
// looks up. Everything runs in network namespaces of its own.
package nfslock
