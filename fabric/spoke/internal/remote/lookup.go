package remote

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
)

// Lookup resolves a name from the cache or at the hub. The hub's reply includes the content of a file of up to want bytes.
func (r Resolver) Lookup(ctx context.Context, dir fabric.Ino, name string, want int) (fabric.Attr, error) {
	if name == fabric.SnapshotDir {
		return r.snapshotDir(ctx, dir)
	}
	if b, ok := r.client.Meta.Name(dir, name); ok {
		if b.Ino == 0 {
			return fabric.Attr{}, fabric.NotExist
		}
		a, err := r.Stat(ctx, b.Ino)
		if err == nil {
			same := r.client.Meta.ConfirmName(dir, name, b)
			if same {
				return a, nil
			}
		} else if fabric.CodeOf(err) != fabric.Stale {
			return a, err
		}
	}
	found, err := r.LookupAtHub(ctx, dir, []string{name}, want)
	switch {
	case err != nil:
		return fabric.Attr{}, err
	case found[0].Inode.Ino == 0:
		return fabric.Attr{}, fabric.Stale
	case len(found) < 2:
		return fabric.Attr{}, fabric.NotDir
	case found[1].Inode.Ino == 0:
		return fabric.Attr{}, fabric.NotExist
	}
	if want > 0 && found[1].Inode.Type != fabric.TypeDir { // the portal's prefetch mode allows guesses
		r.client.scan(r.client.Meta.NoteNameFoundAtHub(dir))
	}
	return unlessHeld(found[1].Inode.Attr)
}

// LookupAtHub follows a path at the hub in one call and caches the reply. The first Found is dir itself.
func (r Resolver) LookupAtHub(ctx context.Context, dir fabric.Ino, path []string, want int) ([]namespace.Found, error) {
	cl := r.client
	if r.MayBeStale() {
		if found := cl.Meta.PathAtLapse(dir, path); found != nil {
			return found, nil
		}
	}
	forReader := !caller.NamesOnly(ctx)
	if !forReader || cl.Chunks.HasPeers() { // another node may have the content already
		want = 0
	}
	began := cl.Now()
	return call(ctx, r, func(ctx context.Context, ss *Session) (found []namespace.Found, err error) {
		var grants []rights.Grant
		q, err := ask(ctx, ss, []fabric.Ino{dir}, func() (reply []*fabric.Attr, err error) {
			grants, found, err = ss.Hub.Lookup(ctx, dir, path, want)
			for i := range found {
				reply = append(reply, &found[i].Inode.Attr)
			}
			return reply, err
		})
		switch {
		case err != nil:
			return nil, err
		case len(found) == 0:
			return nil, fabric.Internal
		}
		isCurrent := q.StoreLookup(grants, found)
		if !isCurrent {
			return nil, fabric.Unavailable
		}
		cl.cacheBlobs(found)
		if forReader {
			cl.Meta.NoteLookupWait(&found[len(found)-1], began)
		}
		return found, nil
	})
}

func (cl *Client) cacheBlobs(found []namespace.Found) {
	for i := range found {
		for _, b := range found[i].Blobs {
			if err := cl.Chunks.Take(b); err != nil {
				cl.Log.Warn("lookup reply contained a bad blob", "blob", b.Ref, "err", err)
			}
		}
	}
}

// snapshotDir returns a directory's SnapshotDir, which listings do not show.
func (r Resolver) snapshotDir(ctx context.Context, dir fabric.Ino) (fabric.Attr, error) {
	if dir.Snapshot() != 0 {
		return fabric.Attr{}, fabric.NotExist
	}
	a, err := r.Stat(ctx, dir.In(fabric.SnapshotNames))
	if fabric.CodeOf(err) == fabric.Stale {
		err = fabric.NotExist
	}
	r.client.Meta.NoteName(a.Ino, dir, fabric.SnapshotDir)
	return a, err
}

// scan lists directories in the background, because a program seems to look at many names.
func (cl *Client) scan(scans []*meta.Scan) {
	for _, s := range scans {
		cl.Go(func() {
			err := cl.MayPrefetch()
			if err == nil {
				err = cl.ListAll(cl.Ctx, s.Dir, s.Pages)
			}
			s.End(fabric.CodeOf(err) == fabric.TooBig)
		})
		if s.HasSiblings() {
			cl.Go(func() { cl.scan(s.Siblings()) })
		}
	}
}

// ListForCreates lists a small directory in the background while an NFS client fills it. The client looks each name up
// before it creates it, which takes a round trip unless all entries are cached.
func (cl *Client) ListForCreates(dir fabric.Ino) {
	s := cl.Meta.NoteCreateAtHub(dir)
	if s == nil {
		return
	}
	cl.Go(func() {
		err := cl.ListAll(cl.Ctx, s.Dir, s.Pages)
		s.End(fabric.CodeOf(err) == fabric.TooBig)
	})
}
