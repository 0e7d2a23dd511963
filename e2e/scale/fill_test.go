package scale

import (
	"context"
	"crypto/rand"
	"fmt"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/chunk"
	"github.com/spokefs/spokefs/storage/manifest"
)

const (
	filesPerClass = 1000
	filesPerSet   = 14_200_000 // as in ImageNet-21k
	sampleSize    = 16
)

func setName(i int) string    { return fmt.Sprint("set", i/filesPerSet) }
func samplePath(i int) string { return fmt.Sprintf("n%08d/n%08[1]d_%08d.JPEG", i/filesPerClass, i) }
func sample(i int) []byte     { return fmt.Appendf(nil, "%0*d", sampleSize, i) }

// client calls the hub as a spoke does, but caches nothing, and so leaves the machine to the hub.
type client struct{ idleNode }

// withClient runs use in a session of its own.
func (w largeNamespace) withClient(use func(*client) error) {
	ctx, stop := context.WithCancel(w.t.Context())
	defer stop()
	text, err := w.Hub.Admin.Token(ctx, admin.Join{Spoke: "loader", Grants: []system.Grant{{Namespace: "main"}}, TTL: time.Hour, Uses: 1})
	must(w.t, err)
	token, err := identity.ParseToken(text)
	must(w.t, err)
	n, err := connect(ctx, token, rand.Text())
	must(w.t, err)
	defer n.client.Close()
	go func() {
		for tick := time.Tick(renewEvery); ctx.Err() == nil; <-tick {
			n.conn.Renew(ctx, 0, nil) // use fails if the session ends
		}
	}()
	must(w.t, use(&client{n}))
	must(w.t, n.conn.Close(ctx))
}

// fill creates files. One in packedEvery has a chunk and a manifest of its own in a pack, and the others are inline.
func (c *client) fill(ctx context.Context, files, packedEvery int) error {
	const writers = 4
	all, ctx := errgroup.WithContext(ctx)
	var sets []fabric.Ino
	for slot := range writers {
		w := classWriter{
			client: c, hasher: chunk.New(c.info.DigestKey), packedEvery: packedEvery,
			from: namespace.Origin{Session: c.ticket.Session, Epoch: c.ticket.Epoch, Slot: uint16(slot)},
		}
		for first := len(sets) * filesPerSet; first < files; first += filesPerSet {
			set, err := w.mkdir(ctx, fabric.RootIno, setName(first))
			if err != nil {
				return err
			}
			sets = append(sets, set)
		}
		all.Go(func() (err error) {
			for first := slot * filesPerClass; first < files && err == nil; first += writers * filesPerClass {
				err = w.write(ctx, sets[first/filesPerSet], first, min(first+filesPerClass, files))
			}
			return err
		})
	}
	return all.Wait()
}

// classWriter creates one directory of files after another.
type classWriter struct {
	*client
	hasher      *chunk.Hasher
	packedEvery int
	from        namespace.Origin
}

func (w *classWriter) mkdir(ctx context.Context, parent fabric.Ino, name string) (fabric.Ino, error) {
	made, err := w.apply(ctx, &namespace.Make{Dir: parent, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}})
	if err != nil {
		return 0, err
	}
	return made[0].Attr.Ino, nil
}

func (w *classWriter) write(ctx context.Context, set fabric.Ino, first, end int) error {
	dir, err := w.mkdir(ctx, set, path.Dir(samplePath(first)))
	if err != nil {
		return err
	}
	var makes []namespace.Op
	for i := first; i < end; i++ {
		op := &namespace.Make{Dir: dir, Name: path.Base(samplePath(i)), Spec: fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644}}
		if op.WantW = i%w.packedEvery == 0; !op.WantW {
			op.Content = namespace.Content{Size: sampleSize, Used: sampleSize, Inline: sample(i)}
		}
		makes = append(makes, op)
	}
	made, err := w.apply(ctx, makes...)
	if err != nil {
		return err
	}
	return w.publish(ctx, first, made)
}

// publish gives content to those of the new files that have none.
func (w *classWriter) publish(ctx context.Context, first int, made []namespace.OpResult) error {
	var ops []namespace.Op
	var blobs []storage.Blob
	for i, file := range made {
		if file.Attr.Size > 0 {
			continue
		}
		b := w.hasher.Seal(storage.Chunk, sample(first+i), nil)
		tree, err := manifest.Build(w.hasher, sampleSize, []manifest.Extent{{Len: sampleSize, Ref: b.Ref}})
		if err != nil {
			return err
		}
		blobs = append(append(blobs, b), tree.Nodes...)
		ops = append(ops, &namespace.Publish{
			Ino: file.Attr.Ino, Base: file.Attr.Iver, Mtime: file.Attr.Mtime, DropW: true,
			Content: namespace.Content{Size: sampleSize, Used: sampleSize, Root: tree.Root},
		})
	}
	err := w.conn.Blobs().Put(ctx, storage.Demand, blobs)
	if err == nil && len(ops) > 0 {
		_, err = w.apply(ctx, ops...)
	}
	return err
}

// apply sends a command, and gives back the read rights that come with the answer.
func (w *classWriter) apply(ctx context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	w.from.Seq++
	grants, res, err := w.conn.Apply(ctx, namespace.Command{From: w.from, Ops: ops})
	if err != nil {
		return nil, err
	}
	for i, r := range res.Ops {
		if r.Code != fabric.OK {
			return nil, fmt.Errorf("%+v: %w", ops[i], r.Code)
		}
	}
	return res.Ops, w.conn.Release(ctx, slices.DeleteFunc(grants, func(g rights.Grant) bool { return g.Right&rights.W != 0 }))
}
