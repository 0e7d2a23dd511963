package fuse

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// On a read-only portal the kernel keeps a name under the right on the inode that it names: whoever removes
// or moves the name recalls that right. So the name has to go whenever the inode is invalidated (A14).

// A directory's name is not taken from the kernel, which would detach what is mounted below it and fail getcwd
// in it though nothing may have changed. It is kept for dirNameTime, which is waited out in full, since the kernel
// counts from when the caller woke up; dirNameSlack is for its coarse clock.
const (
	dirNameTime  = 50 * time.Millisecond
	dirNameSlack = 20 * time.Millisecond
)

// keptName is the one name of a node that the kernel may have.
type keptName struct {
	parent uint64
	name   string
	dir    bool
	asked  uint64 // files.drops when it was given
}

// found is entry for a name that was looked up or listed; asked is what files.drops was before that. What an
// invalidation may have overtaken is not kept: the kernel ignores those of nodes that it does not have yet.
func (f *files) found(parent uint64, name string, a fabric.Attr, asked uint64, out *fuse.EntryOut) {
	f.entry(&a, out)
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.drops.Load() != asked {
		out.SetAttrTimeout(0)
		return
	}
	if old, ok := f.names[out.NodeId]; !f.readOnly || a.Fresh <= 0 || ok && (old.parent != parent || old.name != name) {
		return
	}
	dir := a.Type == fabric.TypeDir
	if dir {
		a.Fresh = min(a.Fresh, dirNameTime)
	}
	out.SetEntryTimeout(a.Fresh)
	f.names[out.NodeId] = keptName{parent, strings.Clone(name), dir, asked}
}

// dropNames returns when the kernel no longer uses the names that it has of nodes, or ctx has ended. It may have
// to wait for requests in their directories. drops is the number of the invalidation.
func (f *files) dropNames(ctx context.Context, nodes []uint64, drops uint64) {
	outlast := sync.OnceFunc(func() { time.Sleep(dirNameTime + dirNameSlack) })
	for _, node := range nodes {
		f.mu.Lock()
		kept, ok := f.names[node]
		f.mu.Unlock()
		switch {
		case !ok || ctx.Err() != nil:
			continue
		case kept.dir:
			outlast()
		default:
			f.server.EntryNotify(kept.parent, kept.name)
		}
		f.mu.Lock()
		if f.names[node].asked < drops { // else it was given anew meanwhile
			delete(f.names, node)
		}
		f.mu.Unlock()
	}
}
