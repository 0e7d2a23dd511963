package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Lookup follows a path, and grants rights on what it meets, as spoke.Hub describes. It walks once to learn which rights to
// ask for, and again once it has them, so the reply is no older than its grants. If the path has changed in between, it
// starts over, and returns Unavailable after Config.Races attempts.
func (s *Session) Lookup(ctx context.Context, dir fabric.Ino, path []string, want int) ([]rights.Grant, []namespace.Found, error) {
	end, err := s.begin(ctx)
	if err != nil {
		return nil, nil, err
	}
	defer end()
	if len(path) > fabric.MaxDepth || want < 0 {
		return nil, nil, fabric.Invalid
	}
	for _, name := range path {
		if c := fabric.CheckName(name); c != fabric.OK {
			return nil, nil, c
		}
	}
	met, err := s.walk(ctx, dir, path, func(kv.View, []namespace.Found) {})
	if err != nil {
		return nil, nil, err
	}
	for range s.n.cfg.Races {
		done := s.beginRead(ctx, met[len(met)-1].Inode.Ino, false)
		var grants []rights.Grant
		var current bool
		grants, met, current, err = s.acquirePath(ctx, dir, path, met)
		if current {
			met = s.attachFirstBytes(ctx, met, want)
		}
		done()
		if err != nil || current {
			return grants, met, err
		}
		if err := s.awaitCreations(ctx); err != nil {
			return nil, nil, err
		}
	}
	return nil, nil, &fabric.Error{Op: "lookup", Ino: dir, Code: fabric.Unavailable}
}

// acquirePath asks for rights on what an earlier walk has met, and walks again. current reports whether the answers fit
// that second walk.
func (s *Session) acquirePath(
	ctx context.Context, dir fabric.Ino, path []string, asked []namespace.Found,
) (grants []rights.Grant, met []namespace.Found, current bool, err error) {
	answers, settled, err := s.acquireRights(ctx, wantsOf(asked))
	if err != nil {
		return nil, nil, false, err
	}
	met, err = s.walk(ctx, dir, path, func(v kv.View, met []namespace.Found) {
		grants = slices.Clone(answers)
		current = covers(asked, met)
		for i := range grants {
			vouched := s.vouch(v, &grants[i], settled)
			current = current && vouched
		}
	})
	if err != nil {
		return nil, nil, false, err
	}
	return grants, met, current, nil
}

// walk follows path in the committed state. The last call of inspect gets that state and the result.
func (s *Session) walk(
	ctx context.Context, dir fabric.Ino, path []string, inspect func(kv.View, []namespace.Found),
) (met []namespace.Found, err error) {
	err = s.readCurrent(ctx, func(v kv.View) (dirs []fabric.Ino) {
		met = follow(v, dir, path)
		for _, f := range met[1:] {
			dirs = append(dirs, f.Dir)
		}
		inspect(v, met)
		return dirs
	})
	return met, err
}

func follow(v kv.View, dir fabric.Ino, path []string) []namespace.Found {
	at, _ := namespace.GetInode(v, dir)
	met := []namespace.Found{{Inode: at}}
	for _, name := range path {
		if at.Type != fabric.TypeDir {
			break
		}
		f := namespace.Found{Dir: at.Ino, Name: name}
		if ino, cookie, ok := namespace.GetDentry(v, at.Ino, name); ok {
			f.Cookie = cookie
			f.Inode, _ = namespace.GetInode(v, ino)
		}
		met = append(met, f)
		at = f.Inode
	}
	return met
}

// wantsOf asks for D on the directories passed and R on every inode, without waiting for any.
func wantsOf(met []namespace.Found) (wants []rights.Want) {
	for i, f := range met {
		if f.Inode.Ino == 0 {
			continue
		}
		r := rights.R
		if i+1 < len(met) {
			r |= rights.D
		}
		wants = append(wants, rights.Want{Ino: f.Inode.Ino, Right: r})
	}
	return wants
}

// covers reports whether every inode that was met had its entry already when the table was asked about it.
func covers(asked, met []namespace.Found) bool {
	for i, f := range met {
		isSameEntry := i < len(asked) && f.Inode.Ino == asked[i].Inode.Ino && f.Cookie == asked[i].Cookie
		if f.Inode.Ino != 0 && !isSameEntry {
			return false
		}
	}
	return true
}

// attachFirstBytes attaches the manifest root and the first want bytes of a file at the end of the path. This is best
// effort: what cannot be read is left out.
func (s *Session) attachFirstBytes(ctx context.Context, met []namespace.Found, want int) []namespace.Found {
	last := &met[len(met)-1]
	c := last.Inode.Content
	hasBlobs := last.Inode.Type == fabric.TypeFile && !c.Root.IsZero()
	if want == 0 || !hasBlobs || s.n.deps.Packs == nil {
		return met
	}
	n := min(int64(want), int64(s.n.cfg.MaxFirst), c.Size)
	if c.Root.External() {
		if n == c.Size {
			last.Blobs = s.n.smallImportedFile(ctx, c.Root)
		}
		return met
	}
	if n < c.Size { // the file cannot come whole, so its reader needs another round trip anyway
		n = min(n, 64<<10)
	}
	left := s.n.cfg.MaxFirst + storage.MaxRaw // the last chunk may extend beyond the range
	for b, err := range s.n.deps.Packs.FetchRange(ctx, transfer.Request{Class: storage.Demand}, c.Root, 0, n) {
		left -= len(b.Data)
		if err != nil || left < 0 {
			break
		}
		b.Data = append([]byte(nil), b.Data...)
		last.Blobs = append(last.Blobs, b)
	}
	return met
}
