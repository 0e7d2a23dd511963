package spoke

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
)

// park saves a file's dirty content under a new name in the park directory, because another node has changed the file,
// and then drops the dirty state. See "Parking" in docs/internals/coherence.md.
func (s *Spoke) park(ctx context.Context, f *file) error {
	v := f.snapshot()
	name := fmt.Sprintf("%x-%x-%d", uint64(f.ino), f.iver, s.deps.Wall().UnixNano())
	dir, err := s.parkDir(ctx)
	if err != nil {
		return err
	}
	content, err := s.upload(ctx, &v, s.putNow)
	if errors.Is(err, storage.ErrChanged) { // the imported object under the writes is gone; leave holes instead
		v.Base = namespace.Content{}
		content, err = s.upload(ctx, &v, s.putNow)
	}
	if err != nil {
		return err
	}
	res, err := s.runAtHub(ctx, &namespace.Make{
		Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o600}, Who: fabric.Root(), WantW: true,
	}, 0)
	if err != nil {
		return err
	}
	ss, err := s.session(ctx)
	if err != nil {
		return err
	}
	pub, err := s.sendOnPublishSlot(ss, res.Attr.Ino,
		&namespace.Publish{Ino: res.Attr.Ino, Base: res.Attr.Iver, Content: content, Mtime: f.mtime, DropW: true})
	if err == nil && pub.Code != fabric.OK {
		err = pub.Code
	}
	if err != nil {
		return fmt.Errorf("spoke: park %#x: %w", uint64(f.ino), err)
	}
	s.mu.Lock()
	s.parked++
	s.verifier++
	delete(s.dirty, f.ino)
	if n := s.meta.inodes[f.ino]; n != nil {
		n.stateValid, n.file = false, nil
		n.parks++
	}
	_, seq := ss.rights.Right(res.Attr.Ino)
	s.stepLocked(ss, rights.Given{Ino: res.Attr.Ino})
	s.stepLocked(ss, rights.Answered{Ack: rights.Ack{Ino: res.Attr.Ino, Seq: seq}})
	s.mu.Unlock()
	f.discard()
	s.deps.Slog.Warn("parked unflushed data of a file that another site changed", "ino", f.ino, "as", namespace.ParkName+"/"+name)
	return nil
}

func (s *Spoke) parkDir(ctx context.Context) (fabric.Ino, error) {
	a, err := s.strict().lookup(ctx, fabric.RootIno, namespace.ParkName, 0)
	if err == nil {
		return a.Ino, nil
	}
	res, err := s.runAtHub(ctx, &namespace.Make{
		Dir: fabric.RootIno, Name: namespace.ParkName, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700}, Who: fabric.Root(),
	}, 0)
	if errors.Is(err, fabric.Exist) {
		a, err = s.strict().lookup(ctx, fabric.RootIno, namespace.ParkName, 0)
		return a.Ino, err
	}
	return res.Attr.Ino, err
}

// parkEvenWithoutBase is park for a file whose base content may be lost.
func (s *Spoke) parkEvenWithoutBase(ctx context.Context, f *file) error {
	err := s.park(ctx, f)
	if errors.Is(err, storage.ErrNotExist) {
		// Neither the hub nor our cache has all of the base, so keep only the writes.
		s.deps.Slog.Error("file content is lost; parking only its unflushed writes", "ino", f.ino)
		f.mu.Lock()
		f.base = namespace.Content{}
		f.mu.Unlock()
		err = s.park(ctx, f)
	}
	return err
}
