package spoke

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer"
)

// The hub learns from a fetch that an imported file has changed at its source, and then gives the name a new inode. A read
// cannot move to that inode, but an open can: kernels and front ends look the name up again after Stale. So the open
// makes the file's first fetch.

// refreshWait bounds an open's first fetch and its wait for the new inode.
const refreshWait = 10 * time.Second

// outdatedAtSource reports whether a file that is being opened has turned out to be changed at its source, and the hub has
// refreshed it. All other failures are left to the reads.
func (h *handle) outdatedAtSource(ctx context.Context, opened *namespace.Inode) bool {
	live := h.ino.Snapshot() == 0 && h.v.p.snapshot == nil
	if !live || h.mode&fabric.OpenResumed != 0 {
		return false
	}
	v, _ := h.s.parts.Meta.Version(h.ino, opened)
	if !v.Base.Root.External() || v.Over.ChangedBefore(fabric.MaxFileSize, 0) { // a file that is being written here keeps its inode
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, refreshWait)
	defer cancel()
	for pause := time.Duration(0); errors.Is(h.fetchFirst(ctx, v), storage.ErrChanged) && env.Backoff(ctx, &pause); {
		st, err := h.v.resolver().LoadInode(ctx, h.ino, true)
		if err != nil {
			return fabric.CodeOf(err) == fabric.Stale
		}
		if st.Nlink == 0 || st.Content.Root != v.Base.Root {
			return true
		}
	}
	return false
}

// fetchFirst fetches what any read of an imported file needs: its only chunk, or else its manifest's root.
func (h *handle) fetchFirst(ctx context.Context, v *content.Version) error {
	root := v.Base.Root
	if v.Size > manifest.ExternalChunk {
		return h.s.content.FetchRoot(ctx, root)
	}
	if h.s.cache.Has(storage.Address{Object: root.Address().Object}.Ref(uint32(v.Size))) {
		return nil
	}
	_, err := h.readVersion(ctx, v, make([]byte, v.Size), 0)
	h.readAtOpen = err == nil
	return err
}

// checkAtSource fails if a file is imported and its source cannot supply it, so that no clone or restore puts a dead reference
// in the place of other content. It asks the hub, because caches prove nothing.
func (s *Spoke) checkAtSource(ctx context.Context, file *namespace.Inode) error {
	if !file.Content.Root.External() {
		return nil
	}
	var failed error
	err := s.parts.Uploads.WithHub(ctx, func(hub transfer.Blobs) error {
		for _, err := range hub.Fetch(ctx, transfer.Request{Class: storage.Upload}, []storage.Ref{file.Content.Root}) {
			failed = cmp.Or(failed, err)
		}
		return nil // the caller decides how long to retry
	})
	if err = cmp.Or(err, failed); err != nil {
		return &fabric.Error{Op: "clone", Ino: file.Ino, Code: content.Code(err), Err: err}
	}
	return nil
}

// checkSameObject refuses a second version of an imported object through one open file. That can happen where the file has
// kept its inode: if it was renamed or linked.
func (h *handle) checkSameObject(v *content.Version) error {
	if !v.Base.Root.External() {
		return nil
	}
	if h.object.Load() == nil {
		h.object.CompareAndSwap(nil, new(v.Base.Root.Address().Object))
	}
	if *h.object.Load() != v.Base.Root.Address().Object {
		return storage.ErrChanged
	}
	return nil
}
