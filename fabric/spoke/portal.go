package spoke

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/snapshot"
	"github.com/spokefs/spokefs/prefetch"
)

// portal implements fabric.Portal.
type portal struct {
	name   string
	s      *Spoke
	id     uint64
	path   []string
	policy fabric.Policy // as it was set; see current
	mode   prefetch.Mode
	slot   *portalSlot
	// snapshot is nil if the portal shows the live tree.
	snapshot *snapshot.Tree
	// lastRoot is the root that was found before the portal was last set, or 0.
	lastRoot fabric.Ino
	macs     sync.Pool // of keyed hash.Hash; setting the key costs more than a handle

	mu   sync.Mutex // guards root
	root fabric.Ino // 0 until findRoot has succeeded
}

// recheckTime is how long the hub may take to confirm the root that a portal had before it was set again.
const recheckTime = time.Second

func (p *portal) foundRoot() fabric.Ino {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.root
}

// findRoot looks up the portal's root, once. If the hub does not answer, the last known root is used, so that the
// portal's policy decides what its calls do. Without one, it fails with Unavailable some time after the lease has
// lapsed.
func (p *portal) findRoot() error {
	if p.foundRoot() != 0 {
		return nil
	}
	ctx := p.s.env.Ctx
	if p.lastRoot != 0 {
		var cancel func()
		ctx, cancel = context.WithTimeout(ctx, recheckTime)
		defer cancel()
	}
	root, err := p.lookupRoot(ctx)
	if err != nil {
		if p.lastRoot == 0 || ctx.Err() == nil && fabric.CodeOf(err) != fabric.Unavailable {
			return err
		}
		root = p.lastRoot
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.root == 0 {
		p.root = root
	}
	return nil
}

func (p *portal) lookupRoot(ctx context.Context) (fabric.Ino, error) {
	v := &view{p: p, s: p.s, who: fabric.Cred{FailAfter: fabric.Stuck}}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if p.snapshot != nil {
		return p.snapshot.FindRoot(ctx, v.resolver().Resolver)
	}
	dir := fabric.RootIno
	for _, name := range p.path {
		a, err := v.resolver().Lookup(ctx, dir, name, 0)
		if err != nil {
			return 0, err
		}
		if a.Type != fabric.TypeDir {
			return 0, fabric.NotDir
		}
		dir = a.Ino
	}
	return dir, nil
}

// Name implements fabric.Portal.
func (p *portal) Name() string { return p.name }

// As implements fabric.Portal.
func (p *portal) As(who fabric.Cred) fabric.FS {
	v := &view{p: p, s: p.s, who: p.s.restrictGroups(who), permit: who.Permit}
	v.who.Permit = nil // ops keep their caller
	if who.Origin != nil && p.audits() {
		return auditedView{v}
	}
	return v
}

// Verifier implements fabric.Portal.
func (p *portal) Verifier() uint64 {
	return p.s.parts.Meta.Verifier()
}

// ID implements fabric.Portal. It is the namespace's ID, so that a file has the same st_dev everywhere.
func (p *portal) ID() uint64 { return p.s.info.ID }

// handleVersion is the first byte of a handle (docs/internals/formats/handle.md).
const handleVersion = 1

// Handle implements fabric.Portal.
func (p *portal) Handle(ino fabric.Ino) fabric.Handle {
	var h fabric.Handle
	h[0] = handleVersion
	binary.BigEndian.PutUint64(h[8:], p.id)
	binary.BigEndian.PutUint64(h[16:], uint64(ino))
	binary.BigEndian.PutUint64(h[24:], p.s.env.History.Load())
	copy(h[32:], p.mac(h[:32]))
	return h
}

// mac authenticates the first 32 bytes of a handle.
func (p *portal) mac(head []byte) []byte {
	mac, ok := p.macs.Get().(hash.Hash)
	if !ok {
		mac = hmac.New(sha256.New, p.s.info.HandleKey[:])
	}
	defer p.macs.Put(mac)
	mac.Reset()
	mac.Write(head)
	var id [8]byte
	binary.BigEndian.PutUint64(id[:], p.s.info.ID)
	mac.Write(id[:])
	return mac.Sum(nil)[:16]
}

// Resolve implements fabric.Portal. It returns BadHandle for a handle that this portal did not issue, and Stale for most
// from another history.
func (p *portal) Resolve(h []byte) (fabric.Ino, error) {
	if len(h) != fabric.HandleLen || h[0] != handleVersion || binary.BigEndian.Uint64(h[8:]) != p.id ||
		!hmac.Equal(h[32:], p.mac(h[:32])) {
		return 0, fabric.BadHandle
	}
	ino, history := fabric.Ino(binary.BigEndian.Uint64(h[16:])), binary.BigEndian.Uint64(h[24:])
	if history != p.s.env.History.Load() {
		if err := p.checkSurvivor(ino, history); err != nil {
			return 0, err
		}
	}
	return ino, nil
}

// survivorTimeout bounds the question to the hub about a handle of an earlier history.
const survivorTimeout = 5 * time.Second

// checkSurvivor accepts a directory's handle from before a standby's promotion, so that mounts and working directories go
// on. A file's is stale, because its content may have gone back under a program that has it open.
func (p *portal) checkSurvivor(ino fabric.Ino, history uint64) error {
	switch {
	case !namespace.WasPromotedFrom(p.s.env.History.Load(), history):
		return fabric.Stale
	case ino.Snapshot() != 0 && ino.Snapshot() != p.policy.SnapshotRoot.Snapshot(): // numbers of snapshots are used again
		return fabric.Stale
	}
	ctx, cancel := context.WithTimeout(p.s.env.Ctx, survivorTimeout)
	defer cancel()
	attr, err := p.s.parts.Hub.Resolver().Stat(ctx, ino)
	switch {
	case ctx.Err() != nil:
		return fabric.Unavailable
	case err == nil && attr.Type != fabric.TypeDir:
		return fabric.Stale
	}
	return err
}
