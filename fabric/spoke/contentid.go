package spoke

import (
	"context"
	"crypto/sha256"
	"fmt"
	"time"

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
	if f := v.s.parts.Meta.FileState(ino).Dirty; f != nil {
		if wait <= 0 || f.BytesLeft() > maxAwaitedUpload {
			return id, false, nil
		}
		publishing, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		if v.s.parts.Files.Sync(publishing, ino) != nil {
			return id, false, nil
		}
	}
	st, ok, err := v.resolver().loadPublished(ctx, ino, wait)
	if !ok {
		return id, false, err
	}
	version, attr := v.s.parts.Meta.Version(ino, &st)
	if len(version.Over) > 0 || version.Size != version.Base.Size {
		return id, false, nil
	}
	root := v.s.content.Root(&version.Base)
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %x %x", root.Sum, root.Len, version.Size))
	return fabric.ContentID{Sum: [16]byte(sum[:]), Iver: attr.Iver}, true, nil
}

// loadPublished loads an inode of which no other node has unpublished writes. It waits up to wait for those of a small file.
func (r resolver) loadPublished(ctx context.Context, ino fabric.Ino, wait time.Duration) (st namespace.Inode, ok bool, err error) {
	if st, err = r.LoadInode(ctx, ino, false); err != nil || st.Fresh > 0 {
		return st, err == nil, err
	}
	a, err := r.Stat(ctx, ino)
	if err != nil || a.Iver == st.Iver {
		return st, err == nil, err
	}
	if wait <= 0 || a.Size > maxAwaitedUpload {
		return st, false, nil
	}
	publishing, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	st, err = r.LoadInode(publishing, ino, true)
	return st, err == nil, nil
}
