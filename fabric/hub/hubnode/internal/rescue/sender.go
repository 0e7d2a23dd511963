package rescue

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

// batchSize is how many blobs are read and sent together.
const batchSize = 8

// errUnreadable means that the replaced hub's bucket has lost a part of a file.
var errUnreadable = errors.New("the content is unreadable")

// sender parks files one by one.
type sender struct {
	*session
	slot uint16
	dir  fabric.Ino // the park directory
}

func (s *sender) parkAll(ctx context.Context, files []lostFile) error {
	for _, f := range files {
		v, done := s.from.View()
		n, _ := namespace.GetInode(v, f.ino)
		done()
		if err := s.park(ctx, &n, f.path); err != nil && !errors.Is(err, fabric.Exist) { // an earlier attempt has parked it
			return fmt.Errorf("%q: %w", f.path, err)
		}
	}
	return nil
}

// park gives a file its name last, so that an interrupted attempt leaves nothing that looks whole.
func (s *sender) park(ctx context.Context, n *namespace.Inode, path string) error {
	name := parkname.Entry(fmt.Sprintf("%x-%x-takeover", uint64(n.Ino), n.Iver), path)
	create := &namespace.Make{
		Dir: s.dir, Spec: fabric.NodeSpec{Type: n.Type, Target: n.Target, Rdev: n.Rdev}, Who: fabric.Root(),
		Xattrs: withXattr(n.Xattrs, parkname.PathXattr, path),
	}
	if n.Type != fabric.TypeFile {
		create.Name = name
		a, err := s.apply(ctx, s.slot, create)
		if err != nil {
			return err
		}
		return s.copyAttrs(ctx, n, a.Ino)
	}
	content := n.Content
	if !content.Root.IsZero() {
		if err := s.send(ctx, []storage.Ref{content.Root}); errors.Is(err, errUnreadable) {
			content = namespace.Content{}
			create.Xattrs = withXattr(create.Xattrs, parkname.IncompleteXattr, parkname.NoRanges)
		} else if err != nil {
			return err
		}
	}
	a, err := s.apply(ctx, s.slot, create)
	if err == nil {
		_, err = s.apply(ctx, s.slot, &namespace.Publish{Ino: a.Ino, Base: a.Iver, Content: content})
	}
	if err == nil {
		err = s.copyAttrs(ctx, n, a.Ino)
	}
	if err == nil {
		_, err = s.apply(ctx, s.slot, &namespace.Link{Ino: a.Ino, Dir: s.dir, Name: name, Who: fabric.Root()})
	}
	return err
}

// withXattr adds an extended attribute to a sorted list, unless that has one of its name.
func withXattr(all []namespace.Xattr, name, value string) []namespace.Xattr {
	i, found := slices.BinarySearchFunc(all, name, func(x namespace.Xattr, name string) int { return strings.Compare(x.Name, name) })
	if found {
		return all
	}
	return slices.Insert(slices.Clone(all), i, namespace.Xattr{Name: name, Value: []byte(value)})
}

func (s *sender) copyAttrs(ctx context.Context, n *namespace.Inode, to fabric.Ino) error {
	set := fabric.SetAttr{Set: fabric.SetUID | fabric.SetGID | fabric.SetMtime, UID: n.UID, GID: n.GID, Mtime: n.Mtime}
	if n.Type != fabric.TypeSymlink {
		set.Set |= fabric.SetMode
		set.Mode = n.Mode
	}
	_, err := s.apply(ctx, s.slot, &namespace.SetAttr{Ino: to, Set: set, Who: fabric.Root()})
	return err
}

// send makes the successor store and pin some blobs, and all that lies below them in a manifest.
func (s *sender) send(ctx context.Context, refs []storage.Ref) error {
	missing, err := s.conn.Blobs().Missing(ctx, refs, nil)
	if err != nil {
		return err
	}
	for batch := range slices.Chunk(missing, batchSize) {
		blobs, err := s.read(ctx, batch)
		if err != nil {
			return err
		}
		for _, b := range blobs {
			if err := s.sendChildren(ctx, b); err != nil {
				return err
			}
		}
		if err := s.conn.Blobs().Put(ctx, storage.Upload, blobs); err != nil {
			return err
		}
		s.from.Progress()
	}
	return nil
}

func (s *sender) sendChildren(ctx context.Context, b storage.Blob) error {
	if b.Kind != storage.Node {
		return nil
	}
	raw, err := chunk.New(s.from.Info.DigestKey).Verify(b, nil)
	if err != nil {
		return errUnreadable
	}
	node, err := manifest.Summarize(raw)
	if err != nil {
		return errUnreadable
	}
	return s.send(ctx, node.Children)
}

func (s *sender) read(ctx context.Context, refs []storage.Ref) (blobs []storage.Blob, _ error) {
	for b, err := range s.from.Fetch(ctx, refs) {
		if errors.Is(err, storage.ErrNotExist) || errors.Is(err, storage.ErrCorrupt) {
			return nil, errUnreadable
		}
		if err != nil {
			return nil, err
		}
		b.Data = slices.Clone(b.Data)
		blobs = append(blobs, b)
	}
	return blobs, nil
}
