package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"path"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/internal/notice"
)

// newPortalTime bounds the wait for a portal that this node does not serve yet.
const newPortalTime = 5 * time.Second

// fetchIfUnknown asks the hub for its portals if this node lacks one, which may just have been created.
func (p *Process) fetchIfUnknown(ctx context.Context, portal string) {
	if p.spoke.Site.NamespaceOf(portal) == "" {
		ctx, cancel := context.WithTimeout(ctx, newPortalTime)
		defer cancel()
		p.refresh(ctx) // if that fails, the caller reports the missing portal
	}
}

// Mount implements ops.Node.
func (p *Process) Mount(ctx context.Context, m admin.Mount) error {
	p.fetchIfUnknown(ctx, m.Portal)
	if err := ctx.Err(); err != nil { // nobody would know of the mount
		return err
	}
	if _, err := p.rootOf(ctx, m.Portal); errors.Is(err, errNoDirectory) {
		return err
	}
	return p.frontEnds.mount(config.FUSEMount{
		Portal: m.Portal, Dir: m.Dir, ReadOnly: m.ReadOnly, NoOpen: m.NoOpen, Passthrough: config.Size{Bytes: m.Passthrough},
		Stream: m.Stream,
	})
}

// Unmount implements ops.Node.
func (p *Process) Unmount(_ context.Context, dir string) error {
	err := p.frontEnds.unmount(dir)
	if err == nil {
		p.guards.release(dir)
	}
	return err
}

// SetClaim implements ops.Node. A claim is a lock on one byte of the portal's root, which no front end locks.
func (p *Process) SetClaim(ctx context.Context, c admin.Claim) error {
	p.fetchIfUnknown(ctx, c.Portal)
	fs, err := p.rootOf(ctx, c.Portal)
	if err != nil {
		return err
	}
	l := fabric.Lock{Kind: fabric.LockPosix, Exclusive: true, Start: c.Key, End: c.Key, Owner: c.Key}
	if c.Release {
		return fs.Unlock(ctx, fs.Root(), l)
	}
	return fs.TryLock(ctx, fs.Root(), l)
}

var errNoDirectory = errors.New("the directory or snapshot that it exports is missing")

// rootOf returns root's view of a portal.
func (p *Process) rootOf(ctx context.Context, portal string) (fabric.FS, error) {
	x, err := p.spoke.Site.Portal(portal)
	if errors.Is(err, fabric.NotExist) && p.spoke.Site.NamespaceOf(portal) != "" {
		return nil, &fabric.Error{Op: "portal " + portal, Code: fabric.NotExist, Err: errNoDirectory}
	}
	if err != nil {
		return nil, &fabric.Error{Op: "portal " + portal, Code: fabric.CodeOf(err)}
	}
	return x.As(fabric.Cred{Origin: gateway.Origin(ctx)}), nil
}

// lookup returns root's view of a portal and the attributes of a path in it.
func (p *Process) lookup(ctx context.Context, portal, path string) (fabric.FS, fabric.Attr, error) {
	fs, err := p.rootOf(ctx, portal)
	if err != nil {
		return nil, fabric.Attr{}, err
	}
	a, err := fsutil.Lookup(ctx, fs, path)
	return fs, a, err
}

// List implements ops.Node.
func (p *Process) List(ctx context.Context, portal, path string) ([]admin.File, error) {
	return p.list(ctx, portal, path, fabric.Pos{}, math.MaxInt)
}

// ListPage implements admin.Node.
func (p *Process) ListPage(ctx context.Context, portal, path, from string, limit int) ([]admin.File, error) {
	return p.list(ctx, portal, path, fabric.Pos{ByName: true, At: from}, limit)
}

func (p *Process) list(ctx context.Context, portal, path string, from fabric.Pos, limit int) ([]admin.File, error) {
	fs, a, err := p.lookup(ctx, portal, path)
	if err != nil {
		return nil, err
	}
	return listFrom(ctx, fs, a, path, from, limit)
}

// listFrom lists the directory that was found at a path. Any other file is its own list.
func listFrom(ctx context.Context, fs fabric.FS, a fabric.Attr, path string, from fabric.Pos, limit int) ([]admin.File, error) {
	if a.Type != fabric.TypeDir {
		_, name := splitPath(path)
		return []admin.File{{Name: name, Attr: a}}, nil
	}
	out := []admin.File{}
	for e, err := range fs.ReadDir(ctx, a.Ino, from) {
		if err != nil {
			return nil, err
		}
		if out = append(out, admin.File{Name: e.Name, Attr: e.Attr}); len(out) == limit {
			break
		}
	}
	return out, nil
}

// SetAccess implements ops.Node.
func (p *Process) SetAccess(ctx context.Context, to admin.Access) error {
	if to.Mode > fabric.ModeAll {
		return &fabric.Error{Op: fmt.Sprintf("mode %o", to.Mode), Code: fabric.Invalid}
	}
	fs, a, err := p.lookup(ctx, to.Portal, to.Path)
	if err == nil {
		_, err = fs.SetAttr(ctx, a.Ino, fabric.SetAttr{
			Set: fabric.SetMode | fabric.SetUID | fabric.SetGID, Mode: to.Mode, UID: to.UID, GID: to.GID,
		})
	}
	if err != nil {
		return explainRefusal(to.Portal, to.Path, err)
	}
	return fs.Sync(ctx, a.Ino)
}

// Read implements ops.Node.
func (p *Process) Read(ctx context.Context, portal, path string, w io.Writer) error {
	fs, err := p.rootOf(ctx, portal)
	if err != nil {
		return err
	}
	err = fsutil.ReadFile(ctx, fs, path, w)
	if !errors.Is(err, fabric.Invalid) && !errors.Is(err, fabric.IsDir) {
		return err
	}
	why := "it is a device, a pipe or a socket"
	switch a, failed := fsutil.Lookup(ctx, fs, path); {
	case failed != nil || a.Type == fabric.TypeFile:
		return err
	case a.Type == fabric.TypeDir:
		why = "'spokefs ls' lists it, and 'spokefs cp -r' copies it"
	case a.Type == fabric.TypeSymlink:
		target, _ := fs.ReadLink(ctx, a.Ino) // only for the message
		why = fmt.Sprintf("it is a symbolic link to %q, which is not followed: name its target", target)
	}
	return &fabric.Error{Op: "read " + portal + ":" + path, Code: fabric.CodeOf(err), Err: errors.New(why)}
}

// refusals has words for the codes with which the file system refuses a change. Its own errors name at most an inode.
var refusals = map[fabric.Code]string{
	fabric.Quota:    "it would exceed the limit of a directory above it, or of the spoke's grant",
	fabric.ReadOnly: "the portal, the snapshot or the spoke's grant allows no changes",

	fabric.CrossDevice: "a directory, or a file with several names, cannot move from one quota to another",
}

func explainRefusal(portal, path string, err error) error {
	code := fabric.CodeOf(err)
	if reason, ok := refusals[code]; ok {
		return &fabric.Error{Op: "change " + portal + ":" + path, Code: code, Err: errors.New(reason)}
	}
	return err
}

// Write implements ops.Node.
func (p *Process) Write(ctx context.Context, portal, path string, r io.Reader) error {
	fs, err := p.rootOf(ctx, portal)
	if err != nil {
		return err
	}
	return explainRefusal(portal, path, fsutil.ReplaceFile(ctx, fs, path, r))
}

// MakeDir implements ops.Node.
func (p *Process) MakeDir(ctx context.Context, portal, path string) error {
	fs, err := p.rootOf(ctx, portal)
	if err != nil {
		return err
	}
	return explainRefusal(portal, path, fsutil.MkdirAll(ctx, fs, path))
}

// RemoveTree implements ops.Node.
func (p *Process) RemoveTree(ctx context.Context, r admin.TreeRemoval) error {
	fs, err := p.rootOf(ctx, r.Portal)
	if err != nil {
		return err
	}
	remove, lost := fsutil.RemoveAll, p.dependentsOf(ctx, r.Portal, r.Path, !r.KeepDir)
	if r.KeepDir {
		remove = fsutil.RemoveContents
	}
	if err := remove(ctx, fs, r.Path); err != nil {
		return err
	}
	notice.List(ctx, "these portals no longer work", lost.portals)
	notice.List(ctx, "these quotas were removed too", lost.quotas)
	return nil
}

// Rename implements ops.Node.
func (p *Process) Rename(ctx context.Context, r admin.Renaming) error {
	fromDir, fromName := splitPath(r.Path)
	toDir, toName := splitPath(r.To)
	op := fmt.Sprintf("rename %s:%s to %s", r.Portal, r.Path, r.To)
	if fromName == "" || toName == "" {
		return &fabric.Error{Op: op, Code: fabric.Invalid, Err: errors.New("neither may be the portal's root")}
	}
	if strings.HasPrefix(toDir, path.Join(fromDir, fromName)+"/") {
		return &fabric.Error{Op: op, Code: fabric.Invalid, Err: errors.New("nothing can move into itself")}
	}
	fs, from, err := p.lookup(ctx, r.Portal, fromDir)
	if err != nil {
		return err
	}
	to, err := fsutil.Lookup(ctx, fs, toDir)
	if fabric.CodeOf(err) == fabric.NotExist {
		return &fabric.Error{Op: op, Code: fabric.NotExist, Err: fmt.Errorf("create the directory %s first", path.Clean(toDir))}
	}
	if err != nil {
		return err
	}
	left := p.dependentsOf(ctx, r.Portal, r.Path, true)
	if _, _, err := fs.Rename(ctx, from.Ino, fromName, to.Ino, toName, fabric.RenameNoReplace); err != nil {
		return explainRefusal(r.Portal, r.To, &fabric.Error{Op: op, Code: fabric.CodeOf(err)})
	}
	notice.List(ctx, "these portals no longer work", left.portals)
	return fs.Sync(ctx, to.Ino)
}

func splitPath(name string) (dir, last string) { return path.Split(path.Join("/", name)) }
