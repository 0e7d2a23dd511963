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

// park sets a file's dirty content aside under another name, since the file itself is another's
// by now (A27), and lets go of the original.
func (s *Spoke) park(ctx context.Context, f *file) error {
	v := f.snapshot()
	name := fmt.Sprintf("%x-%x-%d", uint64(f.ino), f.iver, s.deps.Wall().UnixNano())
	dir, err := s.parkDir(ctx)
	if err != nil {
		return err
	}
	content, err := s.upload(ctx, &v, s.putNow)
	if errors.Is(err, storage.ErrChanged) { // the imported bytes under the writes are gone: holes take their place
		v.Base = namespace.Content{}
		content, err = s.upload(ctx, &v, s.putNow)
	}
	if err != nil {
		return err
	}
	res, err := s.runAtHub(ctx, &namespace.Make{Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o600}, Who: fabric.Root(), WantW: true}, 0)
	if err != nil {
		return err
	}
	ss, err := s.session(ctx)
	if err != nil {
		return err
	}
	pub, err := s.sendOnPublishSlot(ss, res.Attr.Ino, &namespace.Publish{Ino: res.Attr.Ino, Base: res.Attr.Iver, Content: content, Mtime: f.mtime, DropW: true})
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
	s.deps.Slog.Warn("unflushed data of a file that another changed is parked", "ino", f.ino, "as", namespace.ParkName+"/"+name)
	return nil
}

func (s *Spoke) parkDir(ctx context.Context) (fabric.Ino, error) {
	a, err := s.strict().lookup(ctx, fabric.RootIno, namespace.ParkName, 0)
	if err == nil {
		return a.Ino, nil
	}
	res, err := s.runAtHub(ctx, &namespace.Make{Dir: fabric.RootIno, Name: namespace.ParkName, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700}, Who: fabric.Root()}, 0)
	if errors.Is(err, fabric.Exist) {
		a, err = s.strict().lookup(ctx, fabric.RootIno, namespace.ParkName, 0)
		return a.Ino, err
	}
	return res.Attr.Ino, err
}

// parkEvenWithoutBase is park for a file whose base may be gone.
func (s *Spoke) parkEvenWithoutBase(ctx context.Context, f *file) error {
	err := s.park(ctx, f)
	if errors.Is(err, storage.ErrNotExist) {
		// Neither the hub nor this cache has all that was under the writes: they are kept without it.
		s.deps.Slog.Error("a file is lost but for what was not published", "ino", f.ino)
		f.mu.Lock()
		f.base = namespace.Content{}
		f.mu.Unlock()
		err = s.park(ctx, f)
	}
	return err
}
