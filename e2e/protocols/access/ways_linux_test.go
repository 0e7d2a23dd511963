package access

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"runtime"
	"slices"
	"syscall"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/e2e/nfsclient"
	"github.com/spokefs/spokefs/fabric/admin"
)

// way is one user's means to use one portal.
type way struct {
	name string
	user
	key      *key // over S3
	byHandle bool
	// asRoot marks the admin API, which acts as root for a user who isAdmin.
	asRoot, isAdmin bool

	get func(r route, path string) ([]byte, error)
	// put is nil if the way cannot write. Only one that writes inPlace is tried where it is allowed, so that files stay the same.
	put     func(path string, content []byte) error
	inPlace bool
}

// errNoSuchRoute is the answer of a way that has no name for a route.
var errNoSuchRoute = errors.New("no such route")

func byPath(get func(string) ([]byte, error)) func(route, string) ([]byte, error) {
	return func(_ route, path string) ([]byte, error) { return get(path) }
}

// connect returns the ways into a portal, for all users. Connections last, so that what they cache is tested too.
func (r *run) connect(p *portal) (all []*way) {
	if r.ways[p] == nil {
		r.ways[p] = r.connectUsers(p)
	}
	all = append(all, r.ways[p]...)
	for _, k := range r.keys {
		all = append(all, r.withKey(p, k)...)
	}
	return all
}

func (r *run) connectUsers(p *portal) (all []*way) {
	rootsNFS := r.dialNFS(p, user{})
	var mounts map[string]*os.File
	if r.asRoot {
		mounts = r.mount(p)
	}
	for i, u := range r.users {
		nfs3 := r.dialNFS(p, u)
		nfs4, err := nfs4client.Dial(r.site.Endpoint("nfs"), "/"+p.name, u.uid, u.gid)
		r.must(err)
		r.t.Cleanup(nfs4.Close)
		all = append(all,
			&way{name: "NFS 3", user: u, get: byPath(func(name string) ([]byte, error) { return collect(name, nfs3.Read) })},
			&way{name: "NFS 3 handle", user: u, byHandle: true, get: byPath(func(name string) ([]byte, error) {
				return collect(r.handleOf(rootsNFS, name), nfs3.ReadHandle)
			})},
			&way{name: "NFS 4", user: u, get: byPath(nfs4.Get), put: nfs4.Put, inPlace: true},
			r.overAdminAPI(p, u, i == 0))
		for _, name := range []string{"SFTP", "FTP", "files API", "WebDAV"} {
			c := r.transfers[u][name]
			all = append(all, &way{name: name, user: u,
				get: byPath(func(name string) ([]byte, error) { return c.Get(p.name + "/" + name) }),
				put: func(name string, content []byte) error { return c.Put(p.name+"/"+name, content) }})
		}
		for _, name := range slices.Sorted(maps.Keys(mounts)) {
			all = append(all, throughMount(name, mounts[name], u))
		}
		if r.asRoot {
			all = append(all, r.overSMB(p, u))
		}
	}
	return all
}

func collect(name string, read func(string, io.Writer) error) ([]byte, error) {
	var b bytes.Buffer
	err := read(name, &b)
	return b.Bytes(), err
}

func (r *run) dialNFS(p *portal, u user) (c *nfsclient.Client) {
	harness.Eventually(r.t, "the site serves "+p.name, func() (err error) {
		c, err = nfsclient.DialAs(r.site.Endpoint("nfs"), "/"+p.name, u.uid, u.gid)
		return err
	})
	r.t.Cleanup(func() { c.Close() })
	return c
}

func (r *run) handleOf(c *nfsclient.Client, name string) string {
	_, handle, err := c.FS().Lookup(name)
	r.must(err)
	return string(handle)
}

func (r *run) withKey(p *portal, k *key) []*way {
	c := r.objects[k]
	if c == nil {
		c = harness.S3(r.site.Endpoint("s3"), k.access, r.Key.Secret)
		r.objects[k] = c
		harness.Eventually(r.t, "the site knows "+k.access, func() error { _, err := c.ListBuckets(r.ctx, nil); return err })
	}
	get := func(name string, version *string) ([]byte, error) {
		o, err := c.GetObject(r.ctx, &s3.GetObjectInput{Bucket: &p.name, Key: &name, VersionId: version})
		if err != nil {
			return nil, err
		}
		defer o.Body.Close()
		return io.ReadAll(o.Body)
	}
	return []*way{
		{name: "S3", user: k.user, key: k, get: byPath(func(name string) ([]byte, error) { return get(name, nil) }),
			put: func(name string, content []byte) error {
				_, err := c.PutObject(r.ctx, &s3.PutObjectInput{Bucket: &p.name, Key: &name, Body: bytes.NewReader(content)})
				return err
			}},
		{name: "S3 version", user: k.user, key: k, get: func(to route, _ string) ([]byte, error) {
			if to.through != p.root {
				return nil, errNoSuchRoute
			}
			return get(to.past.path(p.root, to.file), new("snapshot."+to.past.name))
		}},
	}
}

func (r *run) overAdminAPI(p *portal, u user, isAdmin bool) *way {
	c := r.apis[u]
	return &way{name: "admin API", user: u, asRoot: true, isAdmin: isAdmin,
		get: byPath(func(name string) ([]byte, error) {
			return collect(name, func(name string, w io.Writer) error { return c.ReadFile(r.ctx, p.name, name, w) })
		}),
		put: func(name string, content []byte) error {
			return c.PutFile(r.ctx, p.name, name, bytes.NewReader(content))
		},
	}
}

func (r *run) overSMB(p *portal, u user) *way {
	c := harness.SMBClient{Addr: r.site.Endpoint("smb"), User: u.name, Password: r.smbPasswords[u], Dir: r.t.TempDir()}
	return &way{name: "SMB", user: u, get: byPath(func(name string) ([]byte, error) {
		local := filepath.Join(c.Dir, "received")
		defer os.Remove(local)
		if _, err := c.Run(r.ctx, p.name, "get "+name+" received"); err != nil {
			return nil, err
		}
		return os.ReadFile(local)
	})}
}

// mount mounts a portal in each way in which a kernel caches it, and returns the roots.
func (r *run) mount(p *portal) map[string]*os.File {
	kinds := map[string]admin.Mount{"FUSE": {}, "FUSE, read-only": {ReadOnly: true}}
	if p.readOnly || p.snapshot != nil {
		kinds["FUSE, no-open"] = admin.Mount{ReadOnly: true, NoOpen: true}
	}
	roots := map[string]*os.File{}
	for name, m := range kinds {
		m.Portal, m.Dir = p.name, filepath.Join(r.Dir, fmt.Sprint(p.name, "-", len(roots)))
		r.must(r.site.Admin.Mount(r.ctx, m))
		top, err := os.Open(m.Dir)
		r.must(err)
		r.t.Cleanup(func() { top.Close() })
		roots[name] = top
	}
	return roots
}

// throughMount lets root read first, so that the kernel has the names and pages.
func throughMount(name string, top *os.File, u user) *way {
	use := func(name string, flags int, do func(*os.File) error) error {
		fd, err := unix.Openat(int(top.Fd()), path.Clean(name), flags|unix.O_CLOEXEC, 0)
		if err != nil {
			return err
		}
		f := os.NewFile(uintptr(fd), name)
		return errors.Join(do(f), f.Close())
	}
	return &way{name: name, user: u,
		get: byPath(func(name string) (content []byte, _ error) {
			read := func() error {
				return use(name, unix.O_RDONLY, func(f *os.File) (err error) { content, err = io.ReadAll(f); return err })
			}
			if err := read(); err != nil {
				return nil, fmt.Errorf("as root: %w", err)
			}
			err := as(u, read)
			return content, err
		}),
		put: func(name string, content []byte) error {
			return as(u, func() error {
				return use(name, unix.O_WRONLY, func(f *os.File) error { _, err := f.Write(content); return err })
			})
		},
	}
}

// as runs f on a thread that uses files as a user, and that ends with it.
func as(u user, f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread()
		err := errors.Join(syscall.Setfsgid(int(u.gid)), syscall.Setfsuid(int(u.uid)))
		if err == nil {
			err = f()
		}
		result <- errors.Join(err, syscall.Setfsuid(0), syscall.Setfsgid(0)) // the main thread cannot end
	}()
	return <-result
}
