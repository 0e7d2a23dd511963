package nfs

import (
	"cmp"
	"context"
	"net/netip"
	"time"

	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/nfs/internal/lockmgr"
	"github.com/spokefs/spokefs/protocols/nfs/internal/nfs4"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// Config holds the server's limits. Zero fields take their defaults.
type Config struct {
	// MaxIO is the largest READ and WRITE, bytes. 1 MiB: what Linux asks for at most.
	MaxIO int
	// MaxRecord is the largest RPC record, bytes: MaxIO and 8 KiB for headers.
	MaxRecord int
	// MaxFragments is how many fragments one record may have. 64: real clients send one.
	MaxFragments int
	// MaxList is the largest READDIR reply, bytes. 64 KiB: about 300 entries with attributes.
	MaxList int
	// Outstanding is how many calls of one connection run at once. 128: twice Linux's slots.
	Outstanding int
	// PerClient is how many connections one address may have. 64: four mounts with nconnect=16.
	PerClient int
	// Connections is how many there may be in all. 16384.
	Connections int
	// Memory is what records and READ data over 8 KiB may take in all, bytes, but for the record
	// that each connection is reading and the reply that it is writing. 256 MiB.
	Memory int64
	// OpenFiles is how many files are held open between calls. 1024.
	OpenFiles int
	// IdleFile is how long a file stays open after its last call. 3 s: longer than a gap in a
	// stream of WRITEs, shorter than what a reader elsewhere waits for.
	IdleFile time.Duration
	// Stuck is how long a call that has changed nothing may wait before it is answered with JUKEBOX. For a COMMIT, it
	// counts only while the uploads stand still. 6 s.
	Stuck time.Duration
	// RecordTime is how long the rest of a record may take after its first byte, and how long a
	// reply may wait for a client that does not read. 60 s.
	RecordTime time.Duration
	// Mounts is how many mounts DUMP remembers. 1024.
	Mounts int
	// Meter, if set, counts, times and traces calls.
	Meter *observe.Meter

	// RootNode, if set, lets a portal's mounts come back when its directory is removed and restored.
	RootNode vfs.RootNode

	// LockNode, if set, lets locks survive a restart of the server.
	LockNode LockNode
	// LockGrace is how long clients have to reclaim their locks after a restart. 45 s.
	LockGrace time.Duration
	// LockClients is how many machines may hold locks. 4096.
	LockClients int
	// LockHolders is how many pairs of a process and a file may hold or wait for locks: a quarter of them for one
	// machine. 65536.
	LockHolders int
	// LockWaits is how many requests may wait for a lock. 2048: half of what a spoke allows.
	LockWaits int
	// ClientPortmap is the port at which clients run their port mapper, which names the ports for callbacks. 111.
	ClientPortmap int

	// Groups, if set, has the supplementary groups of users, which then replace those in calls.
	Groups GroupSource
	// LocalGroups, if set, has all groups of this machine's users. Without it they are taken for unknown ones.
	LocalGroups GroupSource
	// UnprivilegedClients are the networks whose IDs are believed from any port.
	UnprivilegedClients []netip.Prefix

	// MaxVersion is the highest version of NFS that is served: 3 or 4. 4. The fields below are for version 4.
	MaxVersion int
	// Lease is how long a silent client keeps its opens and locks. 45 s.
	Lease time.Duration
	// Delegations says which files clients may cache without asking: "off", "snapshots", also those of "read-only"
	// portals, or "all". All but "off" include the portals with fabric.Policy.Delegations. "snapshots".
	Delegations string
	// Clients is how many there may be: a sixteenth of them at one address. 16384.
	Clients int
	// Sessions is how many one client may have. 4: Linux uses one.
	Sessions int
	// Slots is how many requests of one session run at once. 64: what Linux asks for.
	Slots int
	// Operations is how many one request may have. 32: Linux sends up to 8.
	Operations int
	// States is how many opens and lock owners there may be, and how many delegations: a quarter of each for one client. 524288.
	States int
	// ClientHub, if set, lets clients keep their locks when they move to another node.
	ClientHub ClientHub
	// Siblings, if set, lets a client's connections end at different nodes.
	Siblings Siblings
}

// GroupSource looks up the groups of users.
type GroupSource interface {
	// GroupsOf returns fabric.NotExist for an unknown user.
	GroupsOf(ctx context.Context, uid uint32) ([]uint32, error)
}

// LockNode is what the lock manager needs from the node that runs it.
type LockNode interface {
	// LoadLockClients returns what SaveLockClients last stored, or nothing.
	LoadLockClients() ([]byte, error)
	// SaveLockClients atomically and durably stores the list of clients that have locks.
	SaveLockClients([]byte) error
	// KeepInheritedLocks is called at the start if an earlier process may have left locks at the hub. It reports,
	// by fabric.Portal.ID, whether the hub has kept them.
	KeepInheritedLocks() (kept map[uint64]bool)
	// ReleaseInheritedLocks frees those that were not reclaimed.
	ReleaseInheritedLocks(ctx context.Context) error
}

func (c Config) lockConfig(notify lockmgr.Notify) lockmgr.Config {
	return lockmgr.Config{Node: c.LockNode, Notify: notify, Grace: c.LockGrace, Lease: c.Lease,
		Clients: c.LockClients, Holders: c.LockHolders, Waits: c.LockWaits}
}

func (c Config) rpcConfig() rpc.Config {
	return rpc.Config{
		MaxRecord: c.MaxRecord, MaxFragments: c.MaxFragments, Memory: c.Memory, Stuck: c.Stuck, RecordTime: c.RecordTime,
		Outstanding: c.Outstanding, PerClient: c.PerClient, Connections: c.Connections,
	}
}

func (c Config) version4Config() nfs4.Config {
	return nfs4.Config{
		MaxIO: c.MaxIO, MaxRecord: c.MaxRecord, MaxList: c.MaxList, Lease: c.Lease, Delegations: c.Delegations, Meter: c.Meter,
		Clients: c.Clients, Sessions: c.Sessions, Slots: c.Slots, Operations: c.Operations, States: c.States,
		LockGrace: c.LockGrace, Hub: c.ClientHub, Siblings: c.Siblings,
	}
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	setInt := func(p *int, v int) {
		if *p == 0 {
			*p = v
		}
	}
	setTime := func(p *time.Duration, v time.Duration) {
		if *p == 0 {
			*p = v
		}
	}
	setInt(&c.MaxIO, 1<<20)
	setInt(&c.MaxRecord, c.MaxIO+8<<10)
	setInt(&c.MaxFragments, 64)
	setInt(&c.MaxList, 64<<10)
	setInt(&c.Outstanding, 128)
	setInt(&c.PerClient, 64)
	setInt(&c.Connections, 16384)
	setInt(&c.OpenFiles, 1024)
	setInt(&c.Mounts, 1024)
	setInt(&c.LockClients, 4096)
	setInt(&c.LockHolders, 65536)
	setInt(&c.LockWaits, 2048)
	setInt(&c.ClientPortmap, 111)
	setInt(&c.MaxVersion, 4)
	setInt(&c.Clients, 16384)
	setInt(&c.Sessions, 4)
	setInt(&c.Slots, 64)
	setInt(&c.Operations, 32)
	setInt(&c.States, 1<<19)
	c.Delegations = cmp.Or(c.Delegations, "snapshots")
	setTime(&c.Lease, 45*time.Second)
	setTime(&c.LockGrace, 45*time.Second)
	setTime(&c.IdleFile, 3*time.Second)
	setTime(&c.Stuck, defaultStuck)
	setTime(&c.RecordTime, time.Minute)
	if c.Memory == 0 {
		c.Memory = 256 << 20
	}
	c.Memory = max(c.Memory, 2*int64(c.MaxRecord)) // one record at least must fit
	return c
}

// defaultStuck lets a call's second attempt outlast the 16 s of a dead node's lease. Linux pauses for 5 s after each JUKEBOX.
const defaultStuck = 6 * time.Second
