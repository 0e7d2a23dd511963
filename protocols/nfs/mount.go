package nfs

import (
	"context"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/protocols/nfs/internal/rpc"
	"github.com/spokefs/spokefs/protocols/nfs/internal/vfs"
)

// maxPath is the longest path MNT takes, bytes (MNTPATHLEN).
const maxPath = 1024

// procedureMount is MNT.
const procedureMount = 1

const (
	// mountWait is how long MNT waits for a hub. MOUNT has no temporary error: clients give up after any error, but try
	// again after their own timeout, which is shorter.
	mountWait = 2 * time.Minute
	mountPoll = 250 * time.Millisecond
)

// mounts remembers who mounted what, for DUMP. It is advisory, since clients need not say that they unmount.
type mounts struct {
	mu   sync.Mutex // guards list
	list []mounted
}

type mounted struct{ host, dir string }

func (m *mounts) add(e mounted, limit int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if slices.Contains(m.list, e) {
		return
	}
	if len(m.list) >= limit {
		m.list = slices.Delete(m.list, 0, 1)
	}
	m.list = append(m.list, e)
}

// drop forgets a host's mount of dir, or all of its mounts if dir is "".
func (m *mounts) drop(host, dir string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.list = slices.DeleteFunc(m.list, func(e mounted) bool { return e.host == host && (dir == "" || e.dir == dir) })
}

func (m *mounts) all() []mounted {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Clone(m.list)
}

// mount answers MOUNT version 3.
func (s *Server) mount(ctx context.Context, r *vfs.Request) uint32 {
	host := r.From.String()
	switch r.Proc {
	case 0: // NULL
	case procedureMount:
		dir := string(r.In.Opaque(maxPath))
		if r.In.Bad {
			return rpc.AcceptGarbageArgs
		}
		h, err := s.export(ctx, r, dir)
		st := mountStatus(err)
		r.Out.Uint32(uint32(st))
		if st != nfsv3.NFS3_OK {
			s.log.Info("nfs: mount refused", "client", host, "path", dir, "error", err)
			return rpc.AcceptSuccess
		}
		r.Out.Opaque(h[:])
		r.Out.Uint32(1)
		r.Out.Uint32(rpc.AuthSys)
		s.mounts.add(mounted{host, cleanPath(dir)}, s.cfg.Mounts)
	case 2: // DUMP
		for _, m := range s.mounts.all() {
			r.Out.Uint32(1)
			r.Out.Text(m.host)
			r.Out.Text(m.dir)
		}
		r.Out.Uint32(0)
	case 3: // UMNT
		dir := string(r.In.Opaque(maxPath))
		if r.In.Bad {
			return rpc.AcceptGarbageArgs
		}
		s.mounts.drop(host, cleanPath(dir))
	case 4: // UMNTALL
		s.mounts.drop(host, "")
	case 5: // EXPORT
		s.listExports(r)
	default:
		return rpc.AcceptProcUnavail
	}
	return rpc.AcceptSuccess
}

// cleanPath makes the spellings of one path equal.
func cleanPath(dir string) string { return path.Clean("/" + dir) }

// mountStatus is mountstat3, whose codes are NFS's but for a few, such as JUKEBOX and STALE.
func mountStatus(err error) nfsv3.Nfsstat3 {
	switch st := vfs.StatusFor(err); st {
	case nfsv3.NFS3_OK, nfsv3.NFS3ERR_PERM, nfsv3.NFS3ERR_NOENT, nfsv3.NFS3ERR_IO, nfsv3.NFS3ERR_ACCES, nfsv3.NFS3ERR_NOTDIR,
		nfsv3.NFS3ERR_INVAL, nfsv3.NFS3ERR_NAMETOOLONG, nfsv3.NFS3ERR_NOTSUPP:
		return st
	default:
		return nfsv3.NFS3ERR_SERVERFAULT
	}
}

// export finds the directory that a client mounts: "/portal", "/portal/sub", or "/" if there is
// exactly one export. As with other servers the path is looked up as root for a client's
// root; permissions apply to the calls that follow.
func (s *Server) export(ctx context.Context, r *vfs.Request, dir string) (h fabric.Handle, err error) {
	ctx, cancel := context.WithTimeout(r.WithoutDeadline(ctx), mountWait)
	defer cancel()
	steps := strings.FieldsFunc(cleanPath(dir), func(c rune) bool { return c == '/' })
	if len(steps) == 0 {
		all := s.exports.Exported()
		if len(all) != 1 {
			return h, fabric.NotExist
		}
		steps = []string{all[0].Name()}
	}
	p, err := s.awaitPortal(ctx, steps[0])
	if err != nil {
		return h, err
	}
	policy := p.Policy()
	if !r.Admitted(&policy) {
		return h, r.Refuse(p, strings.Join(steps[1:], "/"))
	}
	fs := p.As(fabric.Root())
	ino := fs.Root()
	if len(steps) > 1 {
		if r.IsOrdinaryUser() { // or the mount would lead past a private directory
			o, err := s.exports.Admit(r, p, ino)
			if err != nil {
				return h, err
			}
			fs = o.FS
		}
		attrs, err := fs.Walk(ctx, ino, steps[1:])
		if err != nil {
			return h, err
		}
		last := attrs[len(attrs)-1]
		if last.Type != fabric.TypeDir {
			return h, fabric.NotDir
		}
		ino = last.Ino
	}
	r.Portal = p
	s.exports.Stale.NoteRoot(p, ino)
	s.exports.Stale.Forget(r)
	return p.Handle(ino), nil
}

// awaitPortal returns a portal, and waits if its hub is away.
func (s *Server) awaitPortal(ctx context.Context, name string) (fabric.Portal, error) {
	for {
		p, err := s.exports.Portals.Portal(name)
		if fabric.CodeOf(err) != fabric.Unavailable {
			return p, err
		}
		if !retry.Sleep(ctx, mountPoll) {
			return nil, err
		}
	}
}

// listExports lists the portals and who may mount them. Those of a tenant are listed only to such clients.
func (s *Server) listExports(r *vfs.Request) {
	for _, p := range s.exports.Exported() {
		policy := p.Policy()
		if policy.Tenant != "" && !r.Admitted(&policy) {
			continue
		}
		r.Out.Uint32(1)
		r.Out.Text("/" + p.Name())
		groups := []string{"127.0.0.0/8", "::1/128"}
		if len(policy.Clients) > 0 {
			groups = groups[:0]
			for _, c := range policy.Clients {
				groups = append(groups, c.String())
			}
		}
		for _, g := range groups {
			r.Out.Uint32(1)
			r.Out.Text(g)
		}
		r.Out.Uint32(0)
	}
	r.Out.Uint32(0)
}
