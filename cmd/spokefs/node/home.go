package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/squash"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/system"
)

// SetUser implements ops.Node. A new home directory is made first and handed over last, so that a refused user leaves
// nobody's directory behind. Other changes do not depend on the home's namespace, because disabling a user must always work.
func (a hubAdmin) SetUser(ctx context.Context, u admin.User) error {
	if u.Home == "" {
		return a.hubOperations.SetUser(ctx, u)
	}
	all, err := a.Users(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(all, func(old admin.User) bool { return old.Name == u.Name && old.Home == u.Home }) {
		return a.hubOperations.SetUser(ctx, u)
	}
	h, err := a.process.prepareHome(ctx, &u)
	if err != nil {
		return err
	}
	if err := a.hubOperations.SetUser(ctx, u); err != nil {
		h.discard(ctx)
		return err
	}
	if err := h.handOver(ctx, &u); err != nil {
		return fmt.Errorf("user %s is saved, but %s still belongs to root: %w", u.Name, u.Home, err)
	}
	return nil
}

// home is a directory that is to be a user's. A new one is root's and has mode 0 until it is handed over.
type home struct {
	fs   fabric.FS
	path string
	attr fabric.Attr
}

func (h home) isNew() bool { return h.attr.UID == 0 && h.attr.Mode&fabric.ModePerm == 0 }

// prepareHome finds or creates a user's home directory.
func (p *Process) prepareHome(ctx context.Context, u *admin.User) (h home, err error) {
	if err := (&system.User{Home: u.Home, UID: u.UID}).CheckHome().Err("set user"); err != nil {
		return h, err
	}
	op := "create the home " + u.Home
	portal, dir, _ := strings.Cut(u.Home[1:], "/")
	namespace := p.hub.PortalNamespace(portal)
	switch {
	case namespace == "" || p.hub.NamespaceTenant(namespace) != cmp.Or(admin.TenantOf(ctx), u.Tenant):
		return h, &fabric.Error{Op: op, Code: fabric.NotExist, Err: fmt.Errorf("the user has no portal %s", portal)}
	case len(u.Portals) > 0 && !slices.Contains(u.Portals, portal):
		return h, &fabric.Error{Op: op, Code: fabric.Invalid, Err: fmt.Errorf("%s is not among the user's portals", portal)}
	}
	p.fetchIfUnknown(ctx, portal)
	if h.fs, err = p.rootOf(ctx, portal); errors.Is(err, fabric.NotExist) {
		return h, &fabric.Error{Op: op, Code: fabric.NotExist, Err: fmt.Errorf("first create the directory that portal %s exports", portal)}
	} else if err != nil {
		return h, fmt.Errorf("%s: %w", op, err)
	}
	h.path = "/" + dir
	if h.attr, err = fsutil.Lookup(ctx, h.fs, h.path); errors.Is(err, fabric.NotExist) {
		h.attr, err = makeClosedDir(ctx, h.fs, h.path)
	}
	if err == nil && h.attr.Type != fabric.TypeDir {
		err = fabric.NotDir
	}
	if err != nil {
		return h, fmt.Errorf("%s: %w", op, err)
	}
	return h, nil
}

// handOver gives a new directory to its user alone. It leaves any other as it is.
func (h home) handOver(ctx context.Context, owner *admin.User) error {
	if !h.isNew() {
		return nil
	}
	to := fabric.SetAttr{Set: fabric.SetMode | fabric.SetUID | fabric.SetGID, Mode: 0o700, UID: *owner.UID, GID: squash.Nobody}
	if len(owner.GIDs) > 0 {
		to.GID = owner.GIDs[0]
	}
	if _, err := h.fs.SetAttr(ctx, h.attr.Ino, to); err != nil {
		return err
	}
	return h.fs.Sync(ctx, h.attr.Ino)
}

// discard removes a new directory if it is empty. If that fails, a later call still takes it for new.
func (h home) discard(ctx context.Context) {
	above, name := path.Split(h.path)
	if parent, err := fsutil.Lookup(ctx, h.fs, above); err == nil && h.isNew() {
		h.fs.Remove(ctx, parent.Ino, name, fabric.RemoveDir, fabric.Cond{})
	}
}

// makeClosedDir creates a directory with mode 0, and its missing parents.
func makeClosedDir(ctx context.Context, fs fabric.FS, dir string) (fabric.Attr, error) {
	above, name := path.Split(dir)
	if err := fsutil.MkdirAll(ctx, fs, above); err != nil {
		return fabric.Attr{}, err
	}
	parent, err := fsutil.Lookup(ctx, fs, above)
	if err != nil {
		return fabric.Attr{}, err
	}
	a, _, err := fs.Make(ctx, parent.Ino, name, fabric.NodeSpec{Type: fabric.TypeDir})
	return a, err
}
