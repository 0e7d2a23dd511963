// Package rescue parks the files that a takeover has left behind. The replaced hub compares its files with those of its
// successor, and sends what that one lacks over an ordinary session. See docs/internals/recovery.md.
package rescue

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/storage"
)

const (
	// pageSize is how many inodes are compared in one call.
	pageSize = 4096
	// senders is how many files are parked at once.
	senders = 16
	// timeMargin covers a file's time being that of its last write, which comes before its publish, and from a spoke's clock.
	timeMargin = 5 * time.Minute
)

// ErrNoNamespace means that the successor does not have the namespace.
var ErrNoNamespace = errors.New("the new hub does not have the namespace")

// Namespace is a namespace of a replaced hub. Its state no longer changes.
type Namespace struct {
	Info  namespace.Info
	View  func() (v kv.View, done func())
	Fetch func(context.Context, []storage.Ref) iter.Seq2[storage.Blob, error]
	// Copied is the time before which the successor has every change.
	Copied time.Time
	// Progress is called whenever the successor has answered. It must be safe for concurrent use.
	Progress func()
}

// Park parks at the successor what that hub lacks, and returns how many files those are. It can be repeated after an error.
func (n *Namespace) Park(ctx context.Context, successor *wire.Client) (files int, _ error) {
	s, err := openSession(ctx, successor, n)
	if err != nil {
		return 0, err
	}
	defer s.close(ctx)
	lost, err := n.findLost(ctx, s)
	if err != nil || len(lost) == 0 {
		return 0, err
	}
	dir, err := s.parkDir(ctx)
	if err != nil {
		return 0, err
	}
	sending, ctx := errgroup.WithContext(ctx)
	for slot, share := range divide(lost) {
		sending.Go(func() error { return (&sender{session: s, slot: uint16(slot) + 1, dir: dir}).parkAll(ctx, share) })
	}
	return len(lost), sending.Wait()
}

// lostFile is an inode of any type that the successor lacks.
type lostFile struct {
	ino  fabric.Ino
	root storage.Ref
	path string
}

func (n *Namespace) findLost(ctx context.Context, s *session) (lost []lostFile, _ error) {
	since := fabric.Time(max(n.Copied.Add(-timeMargin).Unix(), 0) * int64(time.Second))
	inos := map[fabric.Ino]bool{}
	for page := n.inodesAfter(fabric.RootIno); len(page) > 0; page = n.inodesAfter(page[len(page)-1].Ino) {
		theirs, err := s.peek(ctx, page)
		if err != nil {
			return nil, err
		}
		for i := range page {
			if ours := &page[i]; isLost(ours, &theirs[i], since) {
				lost = append(lost, lostFile{ino: ours.Ino, root: ours.Content.Root})
				inos[ours.Ino] = true
			}
		}
	}
	if len(lost) == 0 {
		return nil, nil
	}
	v, done := n.View()
	defer done()
	parkDir, _ := namespace.ParkDir(v)
	paths := namespace.Paths(v, inos)
	for i := range lost {
		lost[i].path = paths[lost[i].ino]
	}
	return slices.DeleteFunc(lost, func(f lostFile) bool { return f.ino == parkDir }), nil
}

func (n *Namespace) inodesAfter(ino fabric.Ino) []namespace.Inode {
	v, done := n.View()
	defer done()
	return namespace.ListInodes(v, ino+1, pageSize)
}

// isLost reports whether the successor lacks what the replaced hub has of an inode. theirs is zero if it has no such inode. What the
// successor has itself changed or removed is lost only if the replaced hub has changed it too, after some time.
func isLost(ours, theirs *namespace.Inode, since fabric.Time) bool {
	switch {
	case ours.Nlink == 0, ours.Content.Root.External(): // it is removed, or still in an import's source
		return false
	case theirs.Nlink == 0:
		return ours.Ctime >= since
	case ours.Type != fabric.TypeFile, sameContent(ours, theirs):
		return false
	}
	return ours.Ctime >= since || ours.Iver > theirs.Iver
}

// sameContent goes by the time of the last write where a file has no digest, because it is small or imported.
func sameContent(a, b *namespace.Inode) bool {
	hasDigest := func(n *namespace.Inode) bool { return !n.Content.Root.IsZero() && !n.Content.Root.External() }
	if hasDigest(a) && hasDigest(b) {
		return a.Content.Root == b.Content.Root
	}
	return a.Size == b.Size && a.Mtime == b.Mtime
}

// divide gives files of equal content to one sender, because each publish uses up the session's pin on that content.
func divide(lost []lostFile) (shares [senders][]lostFile) {
	for _, f := range lost {
		i := uint64(f.ino)
		if !f.root.IsZero() {
			i = uint64(f.root.Sum[0])
		}
		shares[i%senders] = append(shares[i%senders], f)
	}
	return shares
}
