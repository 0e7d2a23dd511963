package spoke

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// maxAwaitedUpload is the most unpublished data, in bytes, whose publication ContentID waits for.
const maxAwaitedUpload = 8 << 20

// ContentID implements fabric.ContentIdentifier.
func (v *view) ContentID(ctx context.Context, ino fabric.Ino, wait time.Duration) (id fabric.ContentID, ok bool, err error) {
	if err := v.checkPermitted(); err != nil {
		return id, false, err
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	if f := v.s.dirtyFile(ino); f != nil {
		if wait <= 0 || f.bytesLeft() > maxAwaitedUpload {
			return id, false, nil
		}
		publishing, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		if v.s.syncFile(publishing, ino) != nil {
			return id, false, nil
		}
	}
	st, ok, err := v.resolver().loadPublished(ctx, ino, wait)
	if !ok {
		return id, false, err
	}
	version, attr := v.s.versionWithAttr(ino, &st)
	if len(version.Over) > 0 || version.Size != version.Base.Size {
		return id, false, nil
	}
	root := v.s.content.Root(&version.Base)
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x", root.Sum, root.Len, version.Size))
	return fabric.ContentID{Sum: [16]byte(sum[:]), Iver: attr.Iver}, true, nil
}

// loadPublished loads an inode of which no other node has unpublished writes. It waits up to wait for those of a small file.
func (r resolver) loadPublished(ctx context.Context, ino fabric.Ino, wait time.Duration) (st namespace.Inode, ok bool, err error) {
	if st, err = r.loadInode(ctx, ino, false); err != nil || st.Fresh > 0 {
		return st, err == nil, err
	}
	a, err := r.stat(ctx, ino)
	if err != nil || a.Iver == st.Iver {
		return st, err == nil, err
	}
	if wait <= 0 || a.Size > maxAwaitedUpload {
		return st, false, nil
	}
	publishing, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	st, err = r.loadInode(publishing, ino, true)
	return st, err == nil, nil
}

// readFixed reads the version that a file had when it was opened. If its writes have left the journal since, the
// published content stands in, provided that it is still the same version.
func (h *handle) readFixed(ctx context.Context, p []byte, off int64) (int, error) {
	n, err := h.readVersion(ctx, h.fixed, p, off)
	if errors.Is(err, journal.ErrDone) {
		if st, e := h.v.resolver().loadInode(ctx, h.ino, true); e == nil {
			if version, attr := h.s.versionWithAttr(h.ino, &st); attr.Iver == h.attr.Iver {
				return h.readVersion(ctx, version, p, off)
			}
		}
	}
	return n, err
}
