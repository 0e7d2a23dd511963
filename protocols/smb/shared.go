package smb

import (
	"context"
	"errors"
	"iter"

	"github.com/spokefs/spokefs/fabric"
)

// sharedPortal is a portal as Samba gets it.
type sharedPortal struct {
	fabric.Portal
	versions *versionCache
	listed   *listedFiles
}

func newSharedPortal(p fabric.Portal, times func(context.Context, string) (map[string]fabric.Time, error)) fabric.Portal {
	return &sharedPortal{p, &versionCache{portal: p.Name(), times: times, turn: make(chan struct{}, 1)}, &listedFiles{}}
}

func allowsSMB(p *fabric.Policy) bool { return p.Allows("smb") }

// As implements fabric.Portal. The callers come from the FUSE mount that Samba uses.
func (p *sharedPortal) As(who fabric.Cred) fabric.FS {
	if who.Origin != nil {
		who.Origin = &fabric.Origin{Protocol: "smb", UID: who.Origin.UID}
	}
	who.Permit = allowsSMB
	return linkedFS{&sharedFS{versionedFS{p.Portal.As(who), p.versions}, p}}
}

// sharedFS reserves fabric.HiddenDir, and keeps links to directories out of listings.
type sharedFS struct {
	versionedFS
	portal *sharedPortal
}

// reserved reports whether an entry is the directory in which front ends keep their state.
func (s *sharedFS) reserved(dir fabric.Ino, name string) bool {
	return name == fabric.HiddenDir && dir.Live() == s.Root().Live()
}

// Lookup implements fabric.FS. The kernel looks up every name that it creates, renames or removes, so this refuses those too.
func (s *sharedFS) Lookup(ctx context.Context, dir fabric.Ino, name string) (fabric.Attr, error) {
	if s.reserved(dir, name) {
		return fabric.Attr{}, fabric.Denied
	}
	return s.versionedFS.Lookup(ctx, dir, name)
}

// ReadDir implements fabric.FS. Samba would show a link to a directory as that directory, and a client that deletes or
// synchronizes a tree would empty it.
func (s *sharedFS) ReadDir(ctx context.Context, dir fabric.Ino, from fabric.Pos) iter.Seq2[fabric.Entry, error] {
	return func(yield func(fabric.Entry, error) bool) {
		var batch *listedBatch
		for e, err := range s.versionedFS.ReadDir(ctx, dir, from) {
			hidden := err == nil && s.reserved(dir, e.Name)
			if err == nil && !hidden {
				hidden, err = s.isHiddenLink(ctx, dir, e.Attr)
			}
			if hidden {
				continue
			}
			if err == nil {
				batch = s.portal.listed.add(batch, dir, &e)
			}
			if !yield(e, err) || err != nil {
				return
			}
		}
	}
}

// Remove implements fabric.FS. A directory takes with it the links that its listing leaves out.
func (s *sharedFS) Remove(ctx context.Context, dir fabric.Ino, name string, k fabric.RemoveKind, cond fabric.Cond) (fabric.Change, error) {
	change, err := s.FS.Remove(ctx, dir, name, k, cond)
	if !errors.Is(err, fabric.NotEmpty) {
		return change, err
	}
	if err := s.removeLinks(ctx, dir, name); err != nil {
		return change, err
	}
	return s.FS.Remove(ctx, dir, name, k, cond)
}

// Xattr implements fabric.FS.
func (s *sharedFS) Xattr(ctx context.Context, ino fabric.Ino, name string, p []byte) (int, error) {
	s.portal.listed.fetchWith(s.FS, ino)
	return s.FS.Xattr(ctx, ino, name, p)
}

// ListXattr implements fabric.FS.
func (s *sharedFS) ListXattr(ctx context.Context, ino fabric.Ino) ([]string, error) {
	s.portal.listed.fetchWith(s.FS, ino)
	return s.FS.ListXattr(ctx, ino)
}
