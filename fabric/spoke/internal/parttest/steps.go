package parttest

import (
	"context"
	"errors"
	"slices"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
	"github.com/spokefs/spokefs/fabric/spoke/internal/writeback"
)

// Must ends the test if a step has failed.
func (n *Node) Must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatalf("got the error %v, want none", err)
	}
}

// Blocked starts a call that must still be waiting after two seconds. The channel gets its result.
func (n *Node) Blocked(waitsFor string, call func() error) <-chan error {
	n.t.Helper()
	done := make(chan error, 1)
	n.Go(func() { done <- call() })
	select {
	case err := <-done:
		n.t.Fatalf("the call returned %v, want it to wait for %s", err, waitsFor)
	case <-time.After(2 * time.Second):
	}
	return done
}

// Mount returns a caller whose changes may be deferred.
func Mount() meta.Caller {
	who := fabric.Root()
	who.Commit = fabric.CommitSync
	return meta.Caller{Who: &who, Writer: order.Writer{Commit: who.Commit}}
}

// Create returns the op that creates a file.
func Create(dir fabric.Ino, name string) *namespace.Make {
	return &namespace.Make{Dir: dir, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeFile}, Who: fabric.Root(), WantW: true}
}

// Change makes a change as Mount, and returns its inode.
func (n *Node) Change(op namespace.Op) fabric.Ino {
	n.t.Helper()
	res, err := n.Changes.Do(n.Ctx, Mount(), op)
	n.Must(err)
	return res.Attr.Ino
}

// DeferringDir starts the sending of deferred ops, and returns a directory whose changes are deferred. No op is queued yet.
func (n *Node) DeferringDir() fabric.Ino {
	n.t.Helper()
	n.Go(n.Changes.RunBatches)
	dir := n.Change(&namespace.Make{Dir: fabric.RootIno, Name: "dir", Spec: fabric.NodeSpec{Type: fabric.TypeDir}, Who: fabric.Root()})
	n.Change(Create(dir, "first"))
	if n.HubHas(dir, "first") {
		n.t.Fatal("a create in a new directory went to the hub, want it deferred")
	}
	n.Must(n.Meta.AwaitAllOps(n.Ctx))
	synctest.Wait()
	return dir
}

// Write writes text at the start of a file.
func (n *Node) Write(ino fabric.Ino, text string) error {
	c := writeback.Change{Record: journal.Record{Type: journal.Write, Len: int64(len(text))}, Data: []byte(text)}
	_, _, err := n.Files.Write(n.Ctx, ino, &c)
	return err
}

// DirtyFile creates an empty file at the hub, and writes text to it without publishing that.
func (n *Node) DirtyFile(text string) fabric.Ino {
	n.t.Helper()
	res, err := n.Commands.Run(n.Ctx, Create(fabric.RootIno, "file"), 0)
	n.Must(err)
	n.Must(n.Write(res.Attr.Ino, text))
	return res.Attr.Ino
}

// OtherSite starts a whole spoke at another site.
func (n *Node) OtherSite() fabric.FS {
	return n.Server.Volatile("west", spoke.Config{}).Portal("main").As(fabric.Root())
}

// Append appends text to a file at another site, and publishes it.
func Append(ctx context.Context, site fabric.FS, ino fabric.Ino, text string) error {
	f, err := site.Open(ctx, ino, fabric.OpenWrite)
	if err != nil {
		return err
	}
	_, _, err = f.Append(ctx, []byte(text))
	return errors.Join(err, f.Sync(ctx), f.Close(ctx))
}

// HubHas reports whether the hub has committed a name.
func (n *Node) HubHas(dir fabric.Ino, name string) bool {
	ino, _, _ := namespace.GetDentry(n.Server.State(), dir, name)
	return ino != 0
}

// WantAtHub checks the committed content of a small file, and that of all parked files.
func (n *Node) WantAtHub(ino fabric.Ino, text string, parked ...string) {
	n.t.Helper()
	if got := n.textAtHub(ino); got != text {
		n.t.Errorf("the hub has the content %q, want %q", got, text)
	}
	var got []string
	if dir, _, _ := namespace.GetDentry(n.Server.State(), fabric.RootIno, namespace.ParkName); dir != 0 {
		_, page, _, err := n.Hub.Current().Hub.List(n.Ctx, dir, fabric.Pos{}, n.Hub.Page)
		n.Must(err)
		for i := range page {
			got = append(got, n.textAtHub(page[i].Inode.Ino))
		}
	}
	if !slices.Equal(got, parked) {
		n.t.Errorf("the parked files have %q, want %q", got, parked)
	}
}

func (n *Node) textAtHub(ino fabric.Ino) string {
	state, _ := namespace.GetInode(n.Server.State(), ino)
	return string(state.Content.Inline)
}
