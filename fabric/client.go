package fabric

import (
	"context"
	"time"
)

// SiteClient describes an NFS 4 client, which one node of a spoke serves at a time. See docs/internals/nfs-site.md.
type SiteClient struct {
	// Name identifies the machine until it restarts.
	Name [16]byte
	// Mount tells apart the mounts that the machine has made at different addresses of the site.
	Mount uint32
	// MountUnknown means that the client comes from another node and has not shown its Mount there. It is taken for the
	// machine's latest.
	MountUnknown bool
	// Arrived is when the client came to this node. Of two nodes, the one with the later time serves it.
	Arrived time.Time
	// Grace is how long its locks wait for it while no node serves it.
	Grace time.Duration
}

// ClientClaim is a node's right to serve a SiteClient in one namespace. Its holder must call Release.
type ClientClaim interface {
	// Number is the PID of the locks that move with the client.
	Number() uint32
	// Lost is closed when another node has claimed the client, or this node has lost its session.
	Lost() <-chan struct{}
	// AwaitFence returns once no earlier node can change anything for the client.
	AwaitFence(ctx context.Context) error
	// DropKeptLocks frees the locks that the client had at earlier nodes and has not taken again.
	DropKeptLocks(ctx context.Context) error
	// DropKeptFiles does the same for removed files, which the client gets back with OpenReclaimed.
	DropKeptFiles(ctx context.Context) error
	// Release promises that this node changes nothing more for the client. With keep, the client's locks and removed files
	// wait for its next node. Either way, the caller then unlocks and closes them as usual.
	Release(ctx context.Context, keep bool) error
}

// ClaimBit is set in each ClientClaim.Number, and in no process ID.
const ClaimBit = 1 << 31

// Moves reports whether a lock was taken under a ClientClaim.
func (l *Lock) Moves() bool { return l.Kind == LockNFS && l.PID&ClaimBit != 0 }
