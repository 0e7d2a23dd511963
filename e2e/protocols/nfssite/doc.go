// Package nfssite tests several nodes of a spoke behind one NFS address: with a plain client for exact cases, and with the
// Linux client under random faults and behind keepalived.
package nfssite
