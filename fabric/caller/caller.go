// Package caller lets a front end tell the spoke about the maker of a call.
package caller

import (
	"context"
	"net/netip"
	"time"
)

// GroupKey is the context key of the caller's process group, a uint32. Only FUSE knows it.
type GroupKey struct{}

// Group returns the caller's process group, or 0 if it is not known. It may take a system call.
func Group(ctx context.Context) uint32 {
	group, _ := ctx.Value(GroupKey{}).(uint32)
	return group
}

// ClientKey is the context key of the address of the caller's machine, a *netip.Addr. Only NFS gives it.
type ClientKey struct{}

// Client returns the address of the caller's machine, or the zero value if it is not known.
func Client(ctx context.Context) netip.Addr {
	if addr, ok := ctx.Value(ClientKey{}).(*netip.Addr); ok {
		return *addr
	}
	return netip.Addr{}
}

// CachesKey is the context key of a bool: this machine's kernel caches the bytes that the call reads.
type CachesKey struct{}

// Caches reports whether the page cache will have what a call reads, so that a second copy there would be wasted.
func Caches(ctx context.Context) bool { return ctx.Value(CachesKey{}) == true }

// InheritedKey is the context key of a bool: the caller closes a file that another process has opened. Only FUSE knows it.
type InheritedKey struct{}

// Inherited reports whether the caller's descriptor is known to be another process's. It may take system calls.
func Inherited(ctx context.Context) bool { return ctx.Value(InheritedKey{}) == true }

// MachineKey is the context key of a string that tells the machines of a front end's clients apart. NFS sets it for locks.
type MachineKey struct{}

// Machine returns the caller's machine, or "" if it is this one or not known.
func Machine(ctx context.Context) string {
	machine, _ := ctx.Value(MachineKey{}).(string)
	return machine
}

// ReclaimsKey is the context key of a bool: the caller takes over a lock that its client has had all along.
type ReclaimsKey struct{}

// Reclaims reports whether a lock must stay even if the caller gives up before it is granted.
func Reclaims(ctx context.Context) bool { return ctx.Value(ReclaimsKey{}) == true }

// NamesOnlyKey is the context key of a bool: the caller looks up files for a plan, and will not read them itself.
type NamesOnlyKey struct{}

// NamesOnly reports whether a lookup should leave a file's content to the planner, and is no reader's wait.
func NamesOnly(ctx context.Context) bool { return ctx.Value(NamesOnlyKey{}) == true }

// JobKey is the context key of the caller's Job. Only FUSE knows it.
type JobKey struct{}

// Job is a process group on this machine. Its methods may take system calls.
type Job interface {
	ID() uint32
	// Runs reports whether the group still has a process.
	Runs() bool
	// Age returns how long ago the group began. If that is unknown, it returns a long time.
	Age() time.Duration
	// Ancestors returns the groups of the processes that have started it, directly or not. ok is false if they are unknown.
	Ancestors() (groups []uint32, ok bool)
}

// JobOf returns nil if the front end cannot tell its callers' jobs apart.
func JobOf(ctx context.Context) Job {
	job, _ := ctx.Value(JobKey{}).(Job)
	return job
}
