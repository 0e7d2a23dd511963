package spoke

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/content"
	"github.com/spokefs/spokefs/storage"
)

// parker saves dirty data that can no longer be published to its file. The data leaves the journal only once the hub has the
// copy.
type parker struct {
	*coherentState
	commands *commandSender
	upload   func(context.Context, *content.Version, content.Putter) (namespace.Content, error)
	putNow   content.Putter

	parked int // files so far; Spoke.mu guards it
}

// park saves a file's dirty content under a new name in the park directory, because another node has changed the file,
// and then drops the dirty state. Writers wait meanwhile, or their changes would be dropped without being saved. The
// caller must not hold f.writing. See "Parking" in docs/internals/coherence.md.
func (pk *parker) park(ctx context.Context, f *file) error {
	pk.setParking(f, true)
	defer pk.setParking(f, false)
	f.waitForWrites()
	v := f.snapshot()
	name := fmt.Sprintf("%x-%x-%d", uint64(f.ino), f.iver, pk.deps.Wall().UnixNano())
	dir, dirName, err := pk.parkDir(ctx)
	if err != nil {
		return err
	}
	content, err := pk.upload(ctx, &v, pk.putNow)
	if errors.Is(err, storage.ErrChanged) { // the imported object under the writes is gone; leave holes instead
		v.Base = namespace.Content{}
		content, err = pk.upload(ctx, &v, pk.putNow)
	}
	if err != nil {
		return err
	}
	res, err := pk.commands.runAtHub(ctx, &namespace.Make{
		Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o600}, Who: fabric.Root(), WantW: true,
	}, 0)
	if err != nil {
		return err
	}
	ss, err := pk.session(ctx)
	if err != nil {
		return err
	}
	pub, err := pk.commands.sendOnPublishSlot(ss, res.Attr.Ino,
		&namespace.Publish{Ino: res.Attr.Ino, Base: res.Attr.Iver, Content: content, Mtime: f.mtime, DropW: true})
	if err == nil && pub.Code != fabric.OK {
		err = pub.Code
	}
	if err != nil {
		return fmt.Errorf("spoke: park %#x: %w", uint64(f.ino), err)
	}
	pk.mu.Lock()
	pk.parked++
	pk.verifier++
	delete(pk.dirty, f.ino)
	if n := pk.meta.inodes[f.ino]; n != nil {
		n.stateValid = false
		n.file = nil
		n.parks++
	}
	_, seq := ss.rights.Right(res.Attr.Ino)
	pk.stepLocked(ss, rights.Given{Ino: res.Attr.Ino})
	pk.stepLocked(ss, rights.Answered{Ack: rights.Ack{Ino: res.Attr.Ino, Seq: seq}})
	pk.mu.Unlock()
	f.discard()
	pk.deps.Slog.Warn("parked unflushed data of a file that another site changed, or whose lock was lost",
		"ino", f.ino, "as", dirName+"/"+name)
	return nil
}

func (pk *parker) setParking(f *file, parking bool) {
	pk.mu.Lock()
	defer pk.mu.Unlock()
	f.parking = parking
	pk.broadcastLocked()
}

// parkDir finds or creates the park directory.
func (pk *parker) parkDir(ctx context.Context) (_ fabric.Ino, name string, _ error) {
	for i := 0; ; i++ {
		name = parkname.Candidate(i)
		a, err := pk.ensureInRoot(ctx, name)
		if err != nil || a.Type == fabric.TypeDir {
			return a.Ino, name, err
		}
	}
}

// ensureInRoot returns what has a name in the namespace's root, and makes it root's own directory if there is nothing.
func (pk *parker) ensureInRoot(ctx context.Context, name string) (fabric.Attr, error) {
	if a, err := pk.strict().lookup(ctx, fabric.RootIno, name, 0); err == nil {
		return a, nil
	}
	res, err := pk.commands.runAtHub(ctx, &namespace.Make{
		Dir: fabric.RootIno, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700}, Who: fabric.Root(),
	}, 0)
	if errors.Is(err, fabric.Exist) {
		return pk.strict().lookup(ctx, fabric.RootIno, name, 0)
	}
	return res.Attr, err
}

// checkNewName keeps users from taking the name of a park directory, in which they could delete what is parked for others.
func (v *view) checkNewName(dir fabric.Ino, name string) error {
	if dir == fabric.RootIno && v.who.UID != 0 && parkname.Reserved(name) {
		return fabric.Denied
	}
	return nil
}

// parkEvenWithoutBase is park for a file whose base content may be lost.
func (pk *parker) parkEvenWithoutBase(ctx context.Context, f *file) error {
	err := pk.park(ctx, f)
	if errors.Is(err, storage.ErrNotExist) {
		// Neither the hub nor our cache has all of the base, so keep only the writes.
		pk.deps.Slog.Error("file content is lost; parking only its unflushed writes", "ino", f.ino)
		f.mu.Lock()
		f.base = namespace.Content{}
		f.mu.Unlock()
		err = pk.park(ctx, f)
	}
	return err
}
