package vfs

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/fabric"
)

// A client keeps the handle of the directory that it has mounted, and a restore makes another directory. So once a portal's root
// is removed, its handle leads to the directory that has taken its path. A handle does not say that it is a root's, and so the
// node stores those that clients use.

// RootNode is what a server needs of its node for that.
type RootNode interface {
	// DirOf returns the path that a portal exports.
	DirOf(portal string) string
	// LoadRoots returns what SaveRoots last stored, or nothing.
	LoadRoots() ([]byte, error)
	// SaveRoots stores a list atomically and durably.
	SaveRoots([]byte) error
}

// rootList is what is stored (docs/internals/formats/handle.md).
type rootList struct {
	Version int          `json:"version"`
	Roots   []storedRoot `json:"roots"` // the oldest first
}

type storedRoot struct {
	Handle []byte `json:"handle"`
	Dir    string `json:"dir"`
}

const (
	rootListVersion = 1
	// maxRoots limits the handles that are remembered. The oldest is forgotten, and returns with its next use as a root.
	maxRoots = 1024
)

// roots remembers the handles of portals' roots. It is safe for concurrent use.
type roots struct {
	node RootNode
	log  *slog.Logger

	saving sync.Mutex   // keeps an older list from replacing a newer one
	mu     sync.RWMutex // guards the fields below
	known  map[fabric.Handle]knownRoot
	noted  int
}

type knownRoot struct {
	dir     string // that its portal exported
	order   int
	removed bool // this process has found that out, and need not ask the hub again
}

// loadRoots returns nil if there is no node.
func loadRoots(node RootNode, log *slog.Logger) *roots {
	if node == nil {
		return nil
	}
	r := &roots{node: node, log: log, known: map[fabric.Handle]knownRoot{}}
	text, err := node.LoadRoots()
	if err == nil && len(text) > 0 {
		err = r.decode(text)
	}
	if err != nil {
		log.Warn("nfs: cannot read the list of mounted roots; clients of a restored one must mount again", "err", err)
	}
	return r
}

func (r *roots) decode(text []byte) error {
	var list rootList
	if err := json.Unmarshal(text, &list); err != nil {
		return err
	}
	if list.Version != rootListVersion {
		return fmt.Errorf("version %d is not supported", list.Version)
	}
	for _, root := range list.Roots {
		if len(root.Handle) != fabric.HandleLen {
			return fmt.Errorf("a handle has %d bytes", len(root.Handle))
		}
		r.add(fabric.Handle(root.Handle), root.Dir)
	}
	return nil
}

func (r *roots) encode() []byte {
	r.mu.RLock()
	defer r.mu.RUnlock()
	list := rootList{Version: rootListVersion}
	for _, h := range r.oldestFirstLocked() {
		list.Roots = append(list.Roots, storedRoot{h[:], r.known[h].dir})
	}
	text, _ := json.Marshal(list) // it has nothing that cannot be encoded
	return append(text, '\n')
}

func (r *roots) oldestFirstLocked() []fabric.Handle {
	return slices.SortedFunc(maps.Keys(r.known), func(a, b fabric.Handle) int { return cmp.Compare(r.known[a].order, r.known[b].order) })
}

func (r *roots) add(h fabric.Handle, dir string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.noted++
	r.known[h] = knownRoot{dir: dir, order: r.noted}
	if len(r.known) > maxRoots {
		delete(r.known, r.oldestFirstLocked()[0])
	}
}

func (r *roots) lookUp(h fabric.Handle) (_ knownRoot, found bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	root, found := r.known[h]
	return root, found
}

// note records the handle of a portal's present root.
func (r *roots) note(h fabric.Handle, portal string) {
	dir := r.node.DirOf(portal)
	if root, found := r.lookUp(h); found && root.dir == dir {
		return
	}
	r.add(h, dir)
	r.saving.Lock()
	defer r.saving.Unlock()
	if err := r.node.SaveRoots(r.encode()); err != nil {
		r.log.Warn("nfs: cannot store the list of mounted roots", "err", err)
	}
}

func (r *roots) markRemoved(h fabric.Handle) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if root, found := r.known[h]; found {
		root.removed = true
		r.known[h] = root
	}
}

// follow makes the object of a handle the portal's present root, if the handle is that of a removed one. r may be nil.
func (r *roots) follow(ctx context.Context, h fabric.Handle, o *Object) error {
	present := o.FS.Root()
	canBeRestored := present != fabric.RootIno && present.Snapshot() == 0
	if r == nil || !canBeRestored {
		return nil
	}
	if o.Ino == present {
		r.note(h, o.Portal.Name())
		return nil
	}
	former, found := r.lookUp(h)
	if !found || former.dir != r.node.DirOf(o.Portal.Name()) { // a portal with another path has withdrawn its mounts
		return nil
	}
	if !former.removed {
		_, err := o.LinkedAttr(ctx)
		if fabric.CodeOf(err) != fabric.Stale { // a mount follows a directory that was renamed
			return err
		}
		r.markRemoved(h)
	}
	o.root = present
	o.mountedRoot = o.Ino
	o.Ino = present
	return nil
}
