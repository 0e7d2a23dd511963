package spoke

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/prefetch"
)

// Site is the set of portals that a node serves. It implements fabric.Portals.
type Site struct {
	mu      sync.RWMutex        // guards the maps
	awaited map[string][]string // by hub; see SetAwaited
	portals map[string]*portal
	slots   map[string]*portalSlot // by name; kept after Remove, since a mount may outlive its portal
}

// NewSite returns an empty Site.
func NewSite() *Site { return &Site{portals: map[string]*portal{}, slots: map[string]*portalSlot{}} }

// Set adds or replaces a portal. dir is the absolute path of its root in the namespace, which need not exist yet.
func (t *Site) Set(name string, s *Spoke, dir string, policy fabric.Policy) {
	p := &portal{name: name, s: s, policy: policy, mode: s.prefetchMode(&policy), id: xxh3.HashString(name)}
	if policy.SnapshotRoot != 0 {
		p.snapshot = s.snapshots.get(s, &policy, path.Join(".", dir))
	}
	if s.access.Load().readOnly || p.snapshot != nil {
		p.policy.ReadOnly = true
	}
	for _, seg := range strings.Split(path.Clean(dir), "/") {
		if seg != "" {
			p.path = append(p.path, seg)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if old := t.portals[name]; p.sameTree(old) {
		p.lastRoot = cmp.Or(old.foundRoot(), old.lastRoot)
	}
	if t.slots[name] == nil {
		t.slots[name] = &portalSlot{observers: observers{log: s.observers.log}}
	}
	p.slot = t.slots[name]
	p.slot.set(p)
	t.portals[name] = p
}

// Remove stops serving a portal.
func (t *Site) Remove(name string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.removeLocked(name)
}

func (t *Site) removeLocked(name string) {
	if p := t.portals[name]; p != nil {
		p.slot.set(nil)
		delete(t.portals, name)
	}
}

// RemoveAllOf stops serving the portals of a namespace.
func (t *Site) RemoveAllOf(s *Spoke) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for name, p := range t.portals {
		if p.s == s {
			t.removeLocked(name)
		}
	}
}

// NamespaceOf returns the name of a portal's namespace, or "" if the node does not serve the portal.
func (t *Site) NamespaceOf(name string) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if p := t.portals[name]; p != nil {
		return p.s.info.Name
	}
	return ""
}

// Portal implements fabric.Portals. The portal's root must exist.
func (t *Site) Portal(name string) (fabric.Portal, error) {
	t.mu.RLock()
	p := t.portals[name]
	t.mu.RUnlock()
	if p == nil {
		return nil, t.missingName(name)
	}
	if err := p.findRoot(); err != nil {
		return nil, err
	}
	return p, nil
}

// Names implements fabric.Portals.
func (t *Site) Names() []string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	out := make([]string, 0, len(t.portals))
	for name := range t.portals {
		out = append(out, name)
	}
	slices.Sort(out)
	return out
}

// DurableAt reports whether a writable portal of s has durable=spoke.
func (t *Site) DurableAt(s *Spoke) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for _, p := range t.portals {
		if p.s == s && p.policy.DurableAtSpoke && !p.policy.ReadOnly {
			return true
		}
	}
	return false
}

// Resolve implements fabric.Portals.
func (t *Site) Resolve(h []byte) (fabric.Portal, fabric.Ino, error) {
	if len(h) != fabric.HandleLen || h[0] != handleVersion {
		return nil, 0, fabric.BadHandle
	}
	id := binary.BigEndian.Uint64(h[8:])
	t.mu.RLock()
	var p *portal
	for _, q := range t.portals {
		if q.id == id {
			p = q
		}
	}
	t.mu.RUnlock()
	if p == nil {
		return nil, 0, t.missingID(id)
	}
	ino, err := p.Resolve(h)
	if err != nil {
		return nil, 0, err
	}
	return p, ino, p.findRoot()
}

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
	snapshot *snapshotTree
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
	ctx := p.s.ctx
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
		return p.snapshot.findRoot(ctx, v.resolver())
	}
	dir := fabric.RootIno
	for _, name := range p.path {
		a, err := v.resolver().lookup(ctx, dir, name, 0)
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
	p.s.mu.Lock()
	defer p.s.mu.Unlock()
	return p.s.verifier
}

// ID implements fabric.Portal. It is the namespace's ID, so that a file has the same st_dev everywhere.
func (p *portal) ID() uint64 { return p.s.info.ID }

// handleVersion is the first byte of a handle (docs/formats/handle.md).
const handleVersion = 1

// Handle implements fabric.Portal.
func (p *portal) Handle(ino fabric.Ino) fabric.Handle {
	var h fabric.Handle
	h[0] = handleVersion
	binary.BigEndian.PutUint64(h[8:], p.id)
	binary.BigEndian.PutUint64(h[16:], uint64(ino))
	binary.BigEndian.PutUint64(h[24:], p.s.history.Load())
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
	if history != p.s.history.Load() {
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
	case !namespace.WasPromotedFrom(p.s.history.Load(), history):
		return fabric.Stale
	case ino.Snapshot() != 0 && ino.Snapshot() != p.policy.SnapshotRoot.Snapshot(): // numbers of snapshots are used again
		return fabric.Stale
	}
	ctx, cancel := context.WithTimeout(p.s.ctx, survivorTimeout)
	defer cancel()
	attr, err := p.s.strict().stat(ctx, ino)
	switch {
	case ctx.Err() != nil:
		return fabric.Unavailable
	case err == nil && attr.Type != fabric.TypeDir:
		return fabric.Stale
	}
	return err
}
