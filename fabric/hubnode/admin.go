package node

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/backup"
)

var _ admin.Node = (*Process)(nil)

// onlyHub is the answer of a spoke to what a hub administers.
func (p *Process) onlyHub(op string) error {
	if p.hub == nil {
		return &fabric.Error{Op: op, Code: fabric.Unsupported, Err: errors.New("this node is a spoke: ask the hub")}
	}
	return nil
}

// Status implements admin.Node.
func (p *Process) Status(ctx context.Context) (admin.Status, error) {
	s := admin.Status{
		Role: "spoke", Version: p.version, PID: os.Getpid(), Up: time.Since(p.started),
		Portals: p.spoke.Site.Names(), Endpoints: p.fronts.list(),
	}
	if p.hub != nil {
		s.Role, s.Node = "hub+spoke", p.hub.cfg.Name
		s.Bucket, s.Expires = p.hub.Requests(), p.hub.ca.Expires()
		s.Speaks, s.Level = p.hub.cfg.Versions(), p.hub.level()
		s.Members = p.hub.describeMembers()
		s.Problems = p.hub.problems(s.Members)
	}
	if failure := p.refreshFailure.Load(); failure != nil && *failure != "" {
		s.Problems = append(s.Problems, "cannot update namespaces, portals and keys: "+*failure)
	}
	p.describeCaches(&s)
	p.spoke.mu.Lock()
	defer p.spoke.mu.Unlock()
	for name, a := range p.spoke.spokes {
		st := a.spoke.Status()
		n := admin.Namespace{
			Name: name, ID: a.spoke.Info().ID, State: st.State, Term: st.Term,
			Dirty: st.Dirty, Bytes: st.Journal, Parked: st.Parked, Lapsed: st.Lapsed, Steps: st.Steps, SingleCopy: st.SingleCopy,
		}
		if st.SingleCopy > 0 || p.spoke.Site.DurableAt(a.spoke) {
			n.Journal = "single-copy" // a spoke has one node
		}
		if p.hub != nil {
			p.hub.describe(&n)
		}
		s.Namespaces = append(s.Namespaces, n)
		c := a.spoke.Cache().Stats()
		s.Wan.Asked += a.spoke.Asked()
		s.Wan.Raw += c.FetchedRaw
		s.Wan.Stored += c.Fetched
	}
	slices.SortFunc(s.Namespaces, func(a, b admin.Namespace) int { return strings.Compare(a.Name, b.Name) })
	if p.remote != nil {
		w := p.remote.client.Stats()
		s.Wan.Sent, s.Wan.Received = w.Sent, w.Received
		s.Node, s.Speaks, s.Level = p.remote.name, p.remote.cfg.Versions(), p.remote.level.Load()
		if problem := p.remote.link.problem(); problem != "" {
			s.Problems = append(s.Problems, problem)
		}
		var fault error
		if s.Expires, fault = p.remote.cert.status(); fault != nil {
			s.Renewal = fault.Error()
		}
	}
	return s, nil
}

// describe adds what the hub knows of a namespace.
func (h *Hub) describe(n *admin.Namespace) {
	served, err := h.namespace(n.Name)
	if err != nil {
		return
	}
	n.Term, n.Leading, _ = served.group.log.Leading()
	n.Leader = h.nameOf(served.group.log.Leader().ID)
	voters, _ := served.group.log.Voters()
	n.Voters = len(voters)
	n.Applied = served.group.state.Applied()
	for _, s := range served.engine.Status().Sessions {
		n.Sessions = append(n.Sessions, s.Node)
	}
	scrubbed := served.garbage.Scrubbed()
	n.Scrubbed, n.BadPacks, n.Lost = scrubbed.Bytes, scrubbed.Bad, scrubbed.Lost
	v, done := served.group.state.View()
	defer done()
	n.Usage = namespace.Usage(v, fabric.RootIno)
	n.Unconfirmed = namespace.Restored(v) != 0
	n.Held, n.Added = heldIn(v), h.added(v)
}

// CreateNamespace implements admin.Node.
func (p *Process) CreateNamespace(ctx context.Context, name string) error {
	if err := p.onlyHub("create namespace"); err != nil {
		return err
	}
	if err := p.hub.CreateNamespace(ctx, name); err != nil {
		return err
	}
	return p.refresh(ctx)
}

// set carries out an administrative change at the hub and shows its effect.
func (p *Process) set(ctx context.Context, op string, c system.Command) error {
	if err := p.onlyHub(op); err != nil {
		return err
	}
	v, done, err := p.hub.view(ctx)
	if err != nil {
		return err
	}
	record := changesAccess(v, &c)
	done()
	if _, err := p.hub.change(ctx, op, c); err != nil {
		return err
	}
	if err = p.refresh(ctx); record {
		err = errors.Join(err, p.hub.recordAccessChange(ctx, c))
	}
	return err
}

// list reads records of the system group.
func list[T any](ctx context.Context, p *Process, op string, all func(v kv.View) func(func(T) bool)) ([]T, error) {
	if err := p.onlyHub(op); err != nil {
		return nil, err
	}
	v, done, err := p.hub.view(ctx)
	if err != nil {
		return nil, err
	}
	defer done()
	out := []T{}
	for x := range all(v) {
		out = append(out, x)
	}
	return out, nil
}

// Portals implements admin.Node.
func (p *Process) Portals(ctx context.Context) ([]system.Portal, error) {
	return list(ctx, p, "list portals", func(v kv.View) func(func(system.Portal) bool) { return system.Portals(v) })
}

// SetPortal implements admin.Node.
func (p *Process) SetPortal(ctx context.Context, x system.Portal) error {
	return p.set(ctx, "set portal", system.Command{SetPortal: &x})
}

// RemovePortal implements admin.Node.
func (p *Process) RemovePortal(ctx context.Context, name string) error {
	return p.set(ctx, "remove portal", system.Command{RemovePortal: name})
}

// Spokes implements admin.Node.
func (p *Process) Spokes(ctx context.Context) ([]system.Spoke, error) {
	return list(ctx, p, "list spokes", func(v kv.View) func(func(system.Spoke) bool) { return system.Spokes(v) })
}

// spokeNamed reads a spoke; one that is not known has its name and nothing else.
func (p *Process) spokeNamed(ctx context.Context, name string) (s system.Spoke, known bool, err error) {
	all, err := p.Spokes(ctx)
	if i := slices.IndexFunc(all, func(s system.Spoke) bool { return s.Name == name }); i >= 0 {
		return all[i], true, nil
	}
	return system.Spoke{Name: name}, false, err
}

// Revoke implements admin.Node.
func (p *Process) Revoke(ctx context.Context, name string) error {
	s, known, err := p.spokeNamed(ctx, name)
	if err != nil {
		return err
	}
	if !known {
		return &fabric.Error{Op: "revoke spoke " + name, Code: fabric.NotExist}
	}
	s.Revoked = true
	if err := p.set(ctx, "revoke spoke", system.Command{SetSpoke: &s}); err != nil {
		return err
	}
	return p.hub.recordRevocation(ctx, backup.Revocation{Spoke: name})
}

// maxTokenTime bounds a token that can be used once (A56).
const maxTokenTime = time.Hour

// Token implements admin.Node.
func (p *Process) Token(ctx context.Context, j admin.Join) (string, error) {
	if j.Uses < 1 || j.TTL <= 0 || j.Uses == 1 && j.TTL > maxTokenTime {
		return "", &fabric.Error{Op: "token", Code: fabric.Invalid, Err: fmt.Errorf("a token needs a use, and one for a single use at most %v", maxTokenTime)}
	}
	s, known, err := p.spokeNamed(ctx, j.Spoke)
	if err == nil {
		_, err = advertise(&p.hub.cfg, machineAddrs()) // before any grant changes
	}
	switch {
	case err != nil:
	case len(j.Grants) > 0:
		grants := keepLimits(j.Grants, s.Grants)
		for _, old := range s.Grants { // a token withdraws nothing, but a revoked spoke gets only what is named
			if !s.Revoked && !slices.ContainsFunc(grants, func(g system.Grant) bool { return g.Namespace == old.Namespace }) {
				grants = append(grants, old)
			}
		}
		err = p.set(ctx, "set spoke", system.Command{SetSpoke: &system.Spoke{Name: j.Spoke, Grants: grants}, Was: &s})
	case !known || s.Revoked:
		err = &fabric.Error{Op: "token", Code: fabric.NotExist, Err: fmt.Errorf("spoke %s is new or revoked: name its namespaces", j.Spoke)}
	}
	if err != nil {
		return "", err
	}
	return p.token(ctx, j.Spoke, j.TTL, j.Uses)
}

// token makes a join token for a role.
func (p *Process) token(ctx context.Context, role string, ttl time.Duration, uses int) (string, error) {
	t, err := p.hub.newToken(role)
	if err != nil {
		return "", err
	}
	c := system.Command{CreateToken: &system.Token{
		Hash: identity.HashSecret(t.Secret), Spoke: role, Uses: uses, Expires: wall() + fabric.Time(ttl),
	}}
	return t.Text(), p.set(ctx, "create token", c)
}

func (h *Hub) newToken(role string) (identity.Token, error) {
	addrs, err := advertise(&h.cfg, machineAddrs())
	if err != nil {
		return identity.Token{}, err
	}
	return identity.NewToken(addrs.spokes, role, h.ca.Pin())
}

// SetKey implements admin.Node.
func (p *Process) SetKey(ctx context.Context, k system.Key) error {
	return p.set(ctx, "set key", system.Command{SetKey: &k})
}

// RemoveKey implements admin.Node.
func (p *Process) RemoveKey(ctx context.Context, access string) error {
	if err := p.set(ctx, "remove key", system.Command{RemoveKey: access}); err != nil {
		return err
	}
	return p.hub.recordRevocation(ctx, backup.Revocation{Key: access})
}

// Keys implements admin.Node.
func (p *Process) Keys(ctx context.Context) ([]system.Key, error) {
	keys, err := list(ctx, p, "list keys", func(v kv.View) func(func(system.Key) bool) { return system.Keys(v) })
	for i := range keys {
		keys[i].Secret = ""
	}
	return keys, err
}

// Mount implements admin.Node.
func (p *Process) Mount(_ context.Context, m admin.Mount) error {
	return p.fronts.mount(m.Portal, m.Dir)
}

// Unmount implements admin.Node.
func (p *Process) Unmount(_ context.Context, dir string) error { return p.fronts.unmount(dir) }

// look gives root's view of a portal and the inode of a path in it.
func (p *Process) look(ctx context.Context, portal, path string) (fabric.FS, fabric.Attr, error) {
	x, err := p.spoke.Site.Portal(portal)
	if err != nil {
		return nil, fabric.Attr{}, &fabric.Error{Op: "portal " + portal, Code: fabric.CodeOf(err)}
	}
	fs := x.As(fabric.Root())
	names := segments(path)
	if len(names) == 0 {
		a, err := fs.Stat(ctx, fs.Root())
		return fs, a, err
	}
	attrs, err := fs.Walk(ctx, fs.Root(), names)
	if err != nil {
		return fs, fabric.Attr{}, &fabric.Error{Op: path, Code: fabric.CodeOf(err), Err: err}
	}
	return fs, attrs[len(attrs)-1], nil
}

// segments splits a path on '/' and leaves out empty ones.
func segments(path string) []string {
	return strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
}

// List implements admin.Node.
func (p *Process) List(ctx context.Context, portal, path string) ([]admin.File, error) {
	fs, a, err := p.look(ctx, portal, path)
	if err != nil {
		return nil, err
	}
	if a.Type != fabric.TypeDir {
		names := segments(path)
		return []admin.File{{Name: names[len(names)-1], Attr: a}}, nil
	}
	out := []admin.File{}
	for e, err := range fs.ReadDir(ctx, a.Ino, fabric.Pos{}) {
		if err != nil {
			return nil, err
		}
		out = append(out, admin.File{Name: e.Name, Attr: e.Attr})
	}
	return out, nil
}

// Read implements admin.Node.
func (p *Process) Read(ctx context.Context, portal, path string, w io.Writer) error {
	fs, a, err := p.look(ctx, portal, path)
	if err != nil {
		return err
	}
	f, err := fs.Open(ctx, a.Ino, fabric.OpenRead|fabric.OpenFixed)
	if err != nil {
		return err
	}
	defer f.Close(ctx)
	buf := make([]byte, 1<<20)
	for off := int64(0); ; {
		n, err := f.ReadAt(ctx, buf, off)
		if err != nil || n == 0 {
			return err
		}
		if _, err := w.Write(buf[:n]); err != nil {
			return err
		}
		off += int64(n)
	}
}

// Write implements admin.Node: the file appears whole, or not at all.
func (p *Process) Write(ctx context.Context, portal, path string, r io.Reader) error {
	names := segments(path)
	if len(names) == 0 {
		return fabric.IsDir
	}
	fs, dir, err := p.look(ctx, portal, strings.Join(names[:len(names)-1], "/"))
	if err != nil {
		return err
	}
	a, _, err := fs.Make(ctx, dir.Ino, "", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o644})
	if err != nil {
		return err
	}
	defer fs.Discard(context.WithoutCancel(ctx), a.Ino) // no effect once it has a name
	f, err := fs.Open(ctx, a.Ino, fabric.OpenWrite)
	if err != nil {
		return err
	}
	defer f.Close(ctx)
	// Not io.ReadFull: it reports a short last block with the error of an upload that was cut off.
	w := bufio.NewWriterSize(io.NewOffsetWriter(fileWriter{ctx, f}, 0), 1<<20)
	if _, err := w.ReadFrom(r); err != nil {
		return err
	}
	if err := w.Flush(); err != nil {
		return err
	}
	if err := f.Sync(ctx); err != nil {
		return err
	}
	name := names[len(names)-1]
	if old, err := fs.Lookup(ctx, dir.Ino, name); err == nil && old.Type == fabric.TypeFile {
		if err := keepAccess(ctx, fs, &a, &old); err != nil {
			return err
		}
	}
	_, _, err = fs.Replace(ctx, a.Ino, dir.Ino, name, fabric.Cond{})
	return err
}

// keepAccess gives a file the owner and permissions of the one that it replaces.
func keepAccess(ctx context.Context, fs fabric.FS, file, old *fabric.Attr) error {
	if file.Mode == old.Mode && file.UID == old.UID && file.GID == old.GID {
		return nil
	}
	_, err := fs.SetAttr(ctx, file.Ino, fabric.SetAttr{
		Set: fabric.SetMode | fabric.SetUID | fabric.SetGID, Mode: old.Mode & fabric.ModePerm, UID: old.UID, GID: old.GID,
	})
	return err
}

// fileWriter is an open file as an io.WriterAt.
type fileWriter struct {
	ctx  context.Context
	file fabric.File
}

// WriteAt implements io.WriterAt.
func (w fileWriter) WriteAt(p []byte, off int64) (int, error) {
	n, _, err := w.file.WriteAt(w.ctx, p, off)
	return n, err
}

// SetAccess implements admin.AccessSetter.
func (p *Process) SetAccess(ctx context.Context, to admin.Access) error {
	if to.Mode > fabric.ModeAll {
		return &fabric.Error{Op: fmt.Sprintf("mode %o", to.Mode), Code: fabric.Invalid}
	}
	fs, a, err := p.look(ctx, to.Portal, to.Path)
	if err == nil {
		_, err = fs.SetAttr(ctx, a.Ino, fabric.SetAttr{Set: fabric.SetMode | fabric.SetUID | fabric.SetGID, Mode: to.Mode, UID: to.UID, GID: to.GID})
	}
	if err != nil {
		return err
	}
	return fs.Sync(ctx, a.Ino)
}

// MakeDir implements admin.Node; a directory that exists is success.
func (p *Process) MakeDir(ctx context.Context, portal, path string) error {
	fs, dir, err := p.look(ctx, portal, "")
	if err != nil {
		return err
	}
	for _, name := range segments(path) {
		a, _, err := fs.Make(ctx, dir.Ino, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		if fabric.CodeOf(err) == fabric.Exist {
			a, err = fs.Lookup(ctx, dir.Ino, name)
		}
		if err != nil {
			return err
		}
		dir = a
	}
	return nil
}
