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
	latest, err := s.walkPath(ctx, dir, path, nil)
	if err != nil {
		return nil, nil, err
	}
	for range s.n.cfg.Races {
		latest, err = s.tryLookup(ctx, dir, path, latest.met, want)
		if err != nil {
			return nil, nil, err
		}
		if latest.isCurrent {
			return latest.grants, latest.met, nil
		}
		if err := s.awaitCreations(ctx); err != nil {
			return nil, nil, err
		}
	}
	return nil, nil, &fabric.Error{Op: "lookup", Ino: dir, Code: fabric.Unavailable}
}

// walk is a path in one view of the state.
type walk struct {
	met       []namespace.Found // as from follow
	grants    []rights.Grant    // the table's answers, fitted to that view
	isCurrent bool              // the answers cover all that was met, so the walk may be the reply
}

// pathAnswers is what the table has said about the inodes on a path.
type pathAnswers struct {
	asked   []namespace.Found // the path as it was before the table was asked
	grants  []rights.Grant
	settled fabric.Ino // as in wait
}

// tryLookup asks for rights on what an earlier walk has met, and walks again. If that walk is current, it has the file's first bytes.
func (s *Session) tryLookup(ctx context.Context, dir fabric.Ino, path []string, asked []namespace.Found, want int) (walk, error) {
	endRead := s.beginRead(ctx, asked[len(asked)-1].Inode.Ino, false)
	defer endRead()
	grants, settled, err := s.acquireRights(ctx, wantsOf(asked))
	if err != nil {
		return walk{}, err
	}
	w, err := s.walkPath(ctx, dir, path, &pathAnswers{asked, grants, settled})
	if err != nil {
		return walk{}, err
	}
	if w.isCurrent {
		s.attachFirstBytes(ctx, &w.met[len(w.met)-1], want)
	}
	return w, nil
}

// walkPath follows a path in the committed state. Unless answers is nil, it checks them against the same view.
func (s *Session) walkPath(ctx context.Context, dir fabric.Ino, path []string, answers *pathAnswers) (w walk, err error) {
	err = s.readCurrent(ctx, func(v kv.View) []fabric.Ino {
		w.met = follow(v, dir, path)
		if answers != nil {
			w.grants, w.isCurrent = s.vouchForPath(v, w.met, answers)
		}
		return dirsOf(w.met)
	})
	return w, err
}

// vouchForPath returns the grants for what a walk has met, and reports whether the answers are current for all of it.
func (s *Session) vouchForPath(v kv.View, met []namespace.Found, a *pathAnswers) (grants []rights.Grant, isCurrent bool) {
	grants = slices.Clone(a.grants) // vouch changes them, and a later view may need the originals
	isCurrent = covers(a.asked, met)
	for i := range grants {
		vouched := s.vouch(v, &grants[i], a.settled)
		isCurrent = isCurrent && vouched
	}
	return grants, isCurrent
}

// dirsOf returns the directories in which a walk has looked up names.
func dirsOf(met []namespace.Found) (dirs []fabric.Ino) {
	for _, f := range met[1:] {
		dirs = append(dirs, f.Dir)
	}
	return dirs
}

// follow returns dir itself, and then one entry for each name. It ends early at an inode that is missing or no directory.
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
func (s *Session) attachFirstBytes(ctx context.Context, last *namespace.Found, want int) {
	c := last.Inode.Content
	hasBlobs := last.Inode.Type == fabric.TypeFile && !c.Root.IsZero()
	if want == 0 || !hasBlobs || s.n.deps.Packs == nil {
		return
	}
	n := min(int64(want), int64(s.n.cfg.MaxFirst), c.Size)
	if c.Root.External() {
		if n == c.Size {
			last.Blobs = s.n.smallImportedFile(ctx, c.Root)
		}
		return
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
}
