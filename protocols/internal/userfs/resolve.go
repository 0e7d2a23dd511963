// Package userfs shows a user's portals as one tree of paths, /PORTAL/dir/file, for the front ends that work with paths.
//
// Symbolic links are followed on the server, but never out of their portal. Every change is durable at the hub when it
// returns; writes to a File are when it has been synced or closed.
package userfs

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/observe"
)

const (
	// MaxPath bounds a path, in bytes.
	MaxPath = 4096
	// maxLinks bounds the symbolic links that one path may pass.
	maxLinks = 40
	// failAfter is how long after the end of the lease calls wait for the hub, unless the portal says otherwise.
	failAfter = 30 * time.Second
)

// Permissions of what is created, and those that a client's own choice loses.
const (
	FileMode = 0o644
	DirMode  = 0o755
	Umask    = 0o022
)

var (
	errLeavesPortal = refusal(fabric.Denied, "a symbolic link leads out of the portal")
	errReserved     = refusal(fabric.Denied, "the name "+fabric.HiddenDir+" is reserved")
	errTopLevel     = refusal(fabric.Denied, "the top directory has only portals, which cannot be changed here")
	errThroughLink  = refusal(fabric.Denied, "the path passes a symbolic link; to change its target, use the target's own path")
	errTwoPortals   = refusal(fabric.CrossDevice, "the paths are in different portals")
)

// Tree is the portals that a node serves with one protocol.
type Tree struct {
	portals  fabric.Portals
	protocol string
	ops      map[string]*observe.Op
	started  fabric.Time
}

// NewTree returns the tree of a protocol. meter may be nil.
func NewTree(portals fabric.Portals, protocol string, meter *observe.Meter) *Tree {
	t := &Tree{portals: portals, protocol: protocol, ops: map[string]*observe.Op{}, started: fabric.Time(time.Now().UnixNano())}
	for name := range strings.FieldsSeq("stat list open read write sync create rename copy remove setattr") {
		t.ops[name] = meter.Op(protocol, name)
	}
	return t
}

// FS is one user's view of a Tree. It is safe for concurrent use.
type FS struct {
	*Tree
	user   *login.User
	client netip.Addr
	// hidesLinks is set if the client cannot tell a link from its target.
	hidesLinks bool
}

// As returns a user's view.
func (t *Tree) As(user *login.User) FS { return FS{Tree: t, user: user} }

// From returns the view of a client at a host and port, which the access audit records.
func (f FS) From(address string) FS {
	client, _ := netip.ParseAddrPort(address)
	f.client = client.Addr()
	return f
}

// HidingLinks returns the view of a protocol that cannot show links. It reads through them, but changes nothing through
// one: a client that deletes or synchronizes a tree would otherwise reach outside it.
func (f FS) HidingLinks() FS {
	f.hidesLinks = true
	return f
}

// checkDirect refuses a change to a place that a hidden link has led to.
func (f FS) checkDirect(p *place) error {
	if f.hidesLinks && p.links > 0 {
		return errThroughLink
	}
	return nil
}

// place is where a path leads.
type place struct {
	fs     fabric.FS // nil for the top directory
	portal fabric.Portal
	who    fabric.Cred
	names  []string    // from the portal's root, without links
	dir    fabric.Ino  // that has the last name; 0 for a portal's root
	attr   fabric.Attr // of TypeNone if the last name does not exist
	links  int         // how many the path has passed
}

func (p *place) name() string { return p.names[len(p.names)-1] }
func (p *place) exists() bool { return p.attr.Type != fabric.TypeNone }

// contains reports whether q is p or lies below it.
func (p *place) contains(q *place) bool {
	return len(p.names) <= len(q.names) && slices.Equal(p.names, q.names[:len(p.names)])
}

// enter returns the root of a portal. One that the user may not see does not exist.
func (f FS) enter(ctx context.Context, name string) (p place, err error) {
	if p.portal, err = f.portals.Portal(name); fabric.CodeOf(err) == fabric.Unavailable {
		return p, err
	} else if err != nil {
		return p, fabric.NotExist
	}
	origin := fabric.Origin{Protocol: f.protocol, User: f.user.Name, UID: f.user.UID, Client: f.client}
	if !f.user.Sees(p.portal, f.protocol) {
		fabric.RecordAccess(p.portal, origin, fabric.ActionConnect, "/", "not allowed")
		return p, fabric.NotExist
	}
	policy := p.portal.Policy()
	if p.who = f.user.Cred(policy); policy.Audit {
		p.who.Origin = new(origin)
	}
	p.who.FailAfter = failAfter
	p.who.Permit = f.user.Permit(p.who, f.protocol)
	p.fs = p.portal.As(p.who)
	p.attr, err = p.fs.Stat(ctx, p.fs.Root())
	return p, err
}

// splitPath returns the names in a client's path, which must not have "." or "..".
func splitPath(path string) ([]string, error) {
	if len(path) > MaxPath {
		return nil, fabric.NameTooLong
	}
	names := fsutil.Split(path)
	for _, name := range names {
		if code := fabric.CheckName(name); code == fabric.Invalid {
			return nil, refusal(code, `a path must not have ".", ".." or a NUL byte`)
		} else if code != fabric.OK {
			return nil, code
		}
	}
	return names, nil
}

// resolve returns where a path leads. Only its last name may be missing. With follow, that name may be a link too.
func (f FS) resolve(ctx context.Context, path string, follow bool) (place, error) {
	names, err := splitPath(path)
	if err != nil || len(names) == 0 {
		return place{attr: fabric.Attr{Type: fabric.TypeDir, Mode: 0o555, Nlink: 2, Mtime: f.started}}, err
	}
	p, err := f.enter(ctx, names[0])
	if err != nil {
		return p, err
	}
	w := walker{place: p, passed: []fabric.Attr{p.attr}, rest: names[1:]}
	for len(w.rest) > 0 && err == nil {
		err = w.step(ctx, follow)
	}
	if n := len(w.passed); n > 1 {
		w.dir, w.attr = w.passed[n-2].Ino, w.passed[n-1]
	}
	return w.place, err
}

// find is resolve for something that must exist.
func (f FS) find(ctx context.Context, path string, follow bool) (place, error) {
	p, err := f.resolve(ctx, path, follow)
	if err == nil && !p.exists() {
		err = fabric.NotExist
	}
	return p, err
}

// entry is resolve for a name that is to be created, changed or removed.
func (f FS) entry(ctx context.Context, path string, follow bool) (place, error) {
	p, err := f.resolveInPortal(ctx, path, follow)
	if err == nil {
		err = f.checkDirect(&p)
	}
	return p, err
}

// resolveInPortal is resolve for a name below a portal's root.
func (f FS) resolveInPortal(ctx context.Context, path string, follow bool) (place, error) {
	p, err := f.resolve(ctx, path, follow)
	if len(fsutil.Split(path)) <= 1 && (err == nil || errors.Is(err, fabric.NotExist)) || err == nil && p.dir == 0 {
		return p, errTopLevel
	}
	return p, err
}

// walker follows a path within one portal. It keeps the directories that it has passed, so ".." cannot leave them.
type walker struct {
	place
	passed []fabric.Attr // the root, and one for each of names
	rest   []string
}

// step takes at least one name from w.rest.
func (w *walker) step(ctx context.Context, follow bool) error {
	at := w.passed[len(w.passed)-1]
	switch name := w.rest[0]; {
	case at.Type != fabric.TypeDir:
		return fabric.NotDir
	case name == "..":
		if len(w.names) == 0 {
			return errLeavesPortal
		}
		w.back()
		fallthrough
	case name == ".":
		w.rest = w.rest[1:]
		return nil
	}
	run := w.rest
	if i := slices.IndexFunc(run, func(name string) bool { return name == "." || name == ".." }); i >= 0 {
		run = run[:i]
	}
	found, err := w.fs.Walk(ctx, at.Ino, run)
	if errors.Is(err, fabric.NotExist) && len(found) == len(w.rest)-1 {
		found, err = append(found, fabric.Attr{}), nil
	}
	for _, a := range found {
		if isReserved(w.fs, at.Ino, w.rest[0]) {
			return errReserved
		}
		w.names = append(w.names, w.rest[0])
		w.passed = append(w.passed, a)
		w.rest = w.rest[1:]
		at = a
		if a.Type == fabric.TypeSymlink && (follow || len(w.rest) > 0) {
			return w.followLink(ctx, a.Ino)
		}
	}
	return err
}

func (w *walker) back() { w.names, w.passed = w.names[:len(w.names)-1], w.passed[:len(w.passed)-1] }

// followLink replaces the last name by its target. An absolute target must begin with the name of the same portal.
func (w *walker) followLink(ctx context.Context, link fabric.Ino) error {
	if w.links++; w.links > maxLinks {
		return fabric.Loop
	}
	target, err := w.fs.ReadLink(ctx, link)
	if err != nil {
		return err
	}
	names := fsutil.Split(target)
	if w.back(); strings.HasPrefix(target, "/") {
		if len(names) == 0 || names[0] != w.portal.Name() {
			return errLeavesPortal
		}
		names, w.names, w.passed = names[1:], nil, w.passed[:1]
	}
	w.rest = append(names, w.rest...)
	return nil
}

// isReserved reports whether an entry is the directory in which front ends keep their state.
func isReserved(fs fabric.FS, dir fabric.Ino, name string) bool {
	return name == fabric.HiddenDir && dir.Live() == fs.Root().Live()
}

// CheckPath returns the error that any operation would give for a malformed path.
func CheckPath(path string) error {
	_, err := splitPath(path)
	return err
}
