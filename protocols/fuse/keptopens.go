package fuse

import (
	"os"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// KeptOpens has the tables of open files of all kept mounts of a process, also of those that it has yet to take over. The zero
// value is ready for use, and it is safe for concurrent use.
type KeptOpens struct {
	mu     sync.Mutex
	mounts map[string]keptTable // by Kept.ID
}

// keptTable is the table of one mount.
type keptTable struct {
	namespace uint64
	file      *os.File
	loaded    *opentable.Table // nil until the mount is served
}

// Inherit adds a mount of an earlier process. It must come before any journal is replayed.
func (o *KeptOpens) Inherit(k Kept) {
	d, err := k.describe()
	if err != nil {
		return // Resume refuses it
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.putLocked(k.ID, keptTable{namespace: d.Namespace, file: k.Files[1]})
}

// Fail keeps later processes from continuing the present opens of a file for writing.
func (o *KeptOpens) Fail(namespaceID uint64, ino fabric.Ino) {
	o.mu.Lock()
	defer o.mu.Unlock()
	// The slots are in memory already, so writing them fails only for a mount that has been closed.
	for _, t := range o.mounts {
		switch {
		case t.namespace != namespaceID:
		case t.loaded != nil:
			_ = t.loaded.LoseWriters(uint64(ino))
		default:
			_ = opentable.LoseWritersIn(t.file, uint64(ino))
		}
	}
}

// create returns the table of a new mount.
func (o *KeptOpens) create(id string, namespace uint64) (*opentable.Table, error) {
	table, err := opentable.New()
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.putLocked(id, keptTable{namespace, table.File(), table})
	return table, nil
}

// load continues the table of an earlier process.
func (o *KeptOpens) load(k Kept, namespace uint64) (*opentable.Table, []*opentable.Entry, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	table, entries, err := opentable.Load(k.Files[1])
	if err == nil {
		o.putLocked(k.ID, keptTable{namespace, k.Files[1], table})
	}
	return table, entries, err
}

func (o *KeptOpens) putLocked(id string, t keptTable) {
	if o.mounts == nil {
		o.mounts = map[string]keptTable{}
	}
	o.mounts[id] = t
}

func (o *KeptOpens) remove(id string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	delete(o.mounts, id)
}
