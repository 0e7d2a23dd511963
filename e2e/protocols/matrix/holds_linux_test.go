package matrix

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/e2e/nfsclient"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

const (
	smallSize = 100
	shardSize = 8 << 20  // enough for passthrough
	largeSize = 40 << 20 // more than the buffers of a connection take, which Linux lets grow to 32 and 4 MiB
	// patience is when a client takes a wait for a hang.
	patience = 5 * time.Minute
)

// guest has a portal, a user, a group and a key, all of one name.
type guest struct {
	*rounds
	ctx       context.Context
	hub       *admin.Client
	name      string
	frozen    string // a read-only portal with the same files
	namespace string
	user      admin.User
	key       system.Key
	token     string
	smbSecret string
	mounted   string // where the portal is, if anywhere
	held      []held
}

// hold is one way to have access that outlasts a request.
type hold struct {
	name, protocol string
	writes         bool
	// once marks a transfer or a sign-in, which can be continued only once.
	once bool
	// begin returns a function that goes on using the access.
	begin func(t *testing.T, g *guest) (use func() error)
}

type held struct {
	hold
	use func() error
}

func (r *rounds) admit(t *testing.T, w withdrawal) *guest {
	r.guests++
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	g := &guest{rounds: r, ctx: ctx, hub: r.Hub.Admin, name: fmt.Sprint("guest-", r.guests), namespace: cmp.Or(w.namespace, "main")}
	g.frozen = g.name + "-frozen"
	if w.namespace != "" {
		must(t, g.hub.CreateNamespace(ctx, w.namespace))
		must(t, g.hub.SetGrant(ctx, admin.Grant{Spoke: "east", Grant: system.Grant{Namespace: w.namespace}}))
	}
	must(t, g.setPortals(func(*system.Portal) {}))
	if w.namespace != "" {
		r.fill(t, g.name)
	}
	id := uint32(2000 + r.guests)
	g.user = admin.User{Name: g.name, UID: &id, GIDs: []uint32{gid}, Groups: []string{g.name}}
	g.key = system.Key{Access: fmt.Sprint("GUEST", r.guests, r.Key.Access), Secret: r.Key.Secret, Owner: g.name}
	g.key.Buckets = []string{g.name}
	must(t, g.hub.SetGroup(ctx, admin.UserGroup{Name: g.name, Roles: system.Roles{{Role: system.Admin, Namespace: g.namespace}}}))
	must(t, g.hub.SetUser(ctx, g.user))
	must(t, g.hub.SetKey(ctx, g.key))
	token, err := g.hub.CreateAPIToken(ctx, admin.TokenRequest{User: g.name, Name: "test", TTL: time.Hour})
	must(t, err)
	g.token, g.smbSecret = token.Secret, r.SMBPassword(t, g.name)
	return g
}

// setPortals gives the guest portals that would go on serving from the cache if the site merely lost its lease.
func (g *guest) setPortals(change func(*system.Portal)) error {
	var errs []error
	for _, name := range []string{g.name, g.frozen} {
		p := system.Portal{Name: name, Namespace: g.namespace, Path: "/", ReadOnly: name == g.frozen, StaleOK: time.Hour}
		change(&p)
		errs = append(errs, g.hub.SetPortal(g.ctx, p))
	}
	return errors.Join(errs...)
}

// begin takes hold in the chosen ways.
func (g *guest) begin(t *testing.T, chosen func(hold) bool) {
	for _, h := range holds {
		if !chosen(h) {
			continue
		}
		use := h.begin(t, g)
		if !h.once {
			if err := use(); err != nil {
				t.Fatalf("%s, before anything is withdrawn: %v", h.name, err)
			}
		}
		g.held = append(g.held, held{h, use})
	}
}

// newName returns the name of a file that does not exist.
func newName() string { return "new-" + strings.ToLower(rand.Text()) }

var holds = []hold{
	{name: "reading an open file on a mount", protocol: "fuse", begin: func(t *testing.T, g *guest) func() error {
		return reading(openFile(t, g.mount(t)+"/small", os.O_RDONLY))
	}},
	{name: "writing an open file on a mount", protocol: "fuse", writes: true, begin: func(t *testing.T, g *guest) func() error {
		return writing(openFile(t, g.mount(t)+"/"+newName(), os.O_WRONLY|os.O_CREATE))
	}},
	{name: "creating files on a mount", protocol: "fuse", writes: true, begin: func(t *testing.T, g *guest) func() error {
		dir := g.mount(t)
		if g.namespace == "barred" { // a purge takes the mount out of the tree
			dir = fmt.Sprint("/proc/self/fd/", openFile(t, dir, os.O_RDONLY).Fd())
		}
		return func() error { return os.Mkdir(dir+"/"+newName(), 0o755) }
	}},
	{name: "listing an open directory", protocol: "fuse", begin: func(t *testing.T, g *guest) func() error {
		dir := openFile(t, g.mount(t), os.O_RDONLY)
		return func() error {
			_, rewindErr := dir.Seek(0, io.SeekStart)
			_, err := dir.Readdirnames(0)
			return cmp.Or(rewindErr, err)
		}
	}},
	{name: "a mount with no-open", protocol: "fuse", begin: func(t *testing.T, g *guest) func() error {
		return reading(openFile(t, g.mountWith(t, admin.Mount{Portal: g.frozen, NoOpen: true})+"/small", os.O_RDONLY))
	}},
	{name: "a file that is open with passthrough", protocol: "fuse", begin: func(t *testing.T, g *guest) func() error {
		shard := g.mountWith(t, admin.Mount{Portal: g.frozen, Passthrough: shardSize}) + "/shard"
		return reading(openCopy(t, g, shard))
	}},
	{name: "an NFS handle", protocol: "nfs", begin: func(t *testing.T, g *guest) func() error {
		f, err := g.nfs(t).Open("small")
		must(t, err)
		return reading(f)
	}},
	{name: "writing over NFS", protocol: "nfs", writes: true, begin: func(t *testing.T, g *guest) func() error {
		c := g.nfs(t)
		return func() error { return c.Write(newName(), strings.NewReader("text")) }
	}},
	{name: "a file that is open over NFS 4", protocol: "nfs", begin: func(t *testing.T, g *guest) func() error {
		f, err := dialNFS4(t, g.site, g.name, *g.user.UID).Open("small", nfs4client.Read, 0)
		must(t, err)
		return reading(f)
	}},
	{name: "a file that is open for writing over NFS 4", protocol: "nfs", writes: true, begin: func(t *testing.T, g *guest) func() error {
		f, err := dialNFS4(t, g.site, g.name, *g.user.UID).Create(newName())
		must(t, err)
		return func() error { return f.Overwrite([]byte("text")) }
	}},
	{name: "reading over SMB", protocol: "smb", begin: func(t *testing.T, g *guest) func() error {
		s := g.smb(t, g.name)
		return func() error { return s.Get("small") }
	}},
	{name: "writing over SMB", protocol: "smb", writes: true, begin: func(t *testing.T, g *guest) func() error {
		s := g.smb(t, g.name)
		return func() error {
			name := newName()
			return cmp.Or(s.Do("put client.conf "+name), s.Get(name))
		}
	}},
	{name: "an SMB session without a share", protocol: "smb", once: true, begin: func(t *testing.T, g *guest) func() error {
		s := g.smb(t, "IPC$")
		return func() error { return cmp.Or(s.Do("tcon "+g.name), s.Get("small")) }
	}},
	{name: "reading an open file over SFTP", protocol: "sftp", begin: func(t *testing.T, g *guest) func() error {
		f, err := harness.OpenSFTP(t, g.site.Endpoint("sftp"), g.name, g.token).Open(g.name + "/small")
		must(t, err)
		return reading(f)
	}},
	{name: "writing an open file over SFTP", protocol: "sftp", writes: true, begin: func(t *testing.T, g *guest) func() error {
		f, err := harness.OpenSFTP(t, g.site.Endpoint("sftp"), g.name, g.token).Create(g.name + "/" + newName())
		must(t, err)
		return writing(f)
	}},
	{name: "an FTP download", protocol: "ftp", once: true, begin: func(t *testing.T, g *guest) func() error {
		c, err := harness.OpenFTP(t, g.site.Endpoint("ftp"), g.name, g.token)
		must(t, err)
		body, err := c.Retr(g.name + "/large")
		must(t, err)
		must(t, body.SetDeadline(time.Now().Add(patience)))
		return downloading(t, body)
	}},
	{name: "an FTP upload", protocol: "ftp", writes: true, once: true, begin: func(t *testing.T, g *guest) func() error {
		c, err := harness.OpenFTP(t, g.site.Endpoint("ftp"), g.name, g.token)
		must(t, err)
		return uploading(t, g, func(body io.Reader) error { return c.Stor(g.name+"/"+newName(), body) })
	}},
	download("an S3 download", "s3", s3Request), upload("an S3 upload", "s3", s3Request),
	download("a download from the files API", "http", filesRequest), upload("an upload to the files API", "http", filesRequest),
	download("a WebDAV download", "http", davRequest), upload("a WebDAV upload", "http", davRequest),
	download("a download from the admin API", "admin", adminRequest), upload("an upload to the admin API", "admin", adminRequest),
}

func (g *guest) mountWith(t *testing.T, m admin.Mount) string {
	m.Dir = filepath.Join(g.Dir, newName())
	must(t, g.site.Admin.Mount(g.ctx, m))
	t.Cleanup(func() { unix.Unmount(m.Dir, unix.MNT_FORCE|unix.MNT_DETACH) })
	return m.Dir
}

func (g *guest) mount(t *testing.T) string {
	if g.mounted == "" {
		g.mounted = g.mountWith(t, admin.Mount{Portal: g.name})
	}
	return g.mounted
}

func openFile(t *testing.T, path string, flags int) *os.File {
	f, err := os.OpenFile(path, flags, 0o644)
	must(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

// openCopy opens a file once the kernel reads it from its copy, which shows in that the site counts no bytes. Without
// passthrough on this machine, it is an ordinary open file.
func openCopy(t *testing.T, g *guest, path string) (f *os.File) {
	_, err := os.ReadFile(path)
	must(t, err)
	asked := func() int64 {
		s, err := g.site.Admin.Status(g.ctx)
		must(t, err)
		return s.Wan.Asked
	}
	harness.Eventually(t, "the copy is used", func() error { // the release of the last open may still be on its way
		f = openFile(t, path, os.O_RDONLY)
		must(t, unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED))
		before := asked()
		_, err := io.Copy(io.Discard, f)
		if must(t, err); asked()-before < shardSize || g.site.Logged("passthrough is off") {
			return nil
		}
		f.Close()
		return errors.New("the site is asked")
	})
	return f
}

func (g *guest) nfs(t *testing.T) *nfsclient.Client {
	c, err := nfsclient.DialAs(g.site.Endpoint("nfs"), "/"+g.name, *g.user.UID, gid)
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

func (g *guest) smb(t *testing.T, share string) *harness.SMBSession {
	return harness.SMBClient{Addr: g.site.Endpoint("smb"), User: g.name, Password: g.smbSecret, Dir: t.TempDir()}.Connect(t, share)
}

func reading(f io.ReaderAt) func() error {
	return func() error {
		_, err := f.ReadAt(make([]byte, smallSize/2), 0)
		return err
	}
}

func writing(f io.WriterAt) func() error {
	return func() error {
		_, err := f.WriteAt([]byte("text"), 0)
		return err
	}
}

// downloading reads one byte of the file "large", and returns a function that reads the rest.
func downloading(t *testing.T, body io.ReadCloser) func() error {
	t.Cleanup(func() { body.Close() })
	_, err := io.ReadFull(body, make([]byte, 1))
	must(t, err)
	return func() error {
		_, err := io.CopyN(io.Discard, body, largeSize-1)
		return err
	}
}

// uploadSize is so large that half of it starts a request: the S3 server first reads 8 KiB of a body.
const uploadSize = 32 << 10

// uploading lets send begin with half of a file, and returns a function that supplies the rest.
func uploading(t *testing.T, g *guest, send func(body io.Reader) error) func() error {
	body, source := io.Pipe()
	result := make(chan error, 1)
	go func() {
		result <- send(body)
		body.Close()
	}()
	context.AfterFunc(g.ctx, func() { source.CloseWithError(g.ctx.Err()) })
	_, err := source.Write(make([]byte, uploadSize/2))
	must(t, err)
	return func() error {
		source.Write(make([]byte, uploadSize/2)) // send reports a failure
		source.Close()
		select {
		case err := <-result:
			return err
		case <-g.ctx.Done():
			t.Errorf("an upload of %s hangs", g.name)
			return g.ctx.Err()
		}
	}
}

// locator returns the URL at which a guest uses a file with a method, and the bearer token if it needs one.
type locator func(t *testing.T, g *guest, method, file string) (url, token string)

func filesRequest(_ *testing.T, g *guest, _, file string) (url, token string) {
	return g.site.Endpoint("http") + "/api/v1/files/" + g.name + "/" + file, g.token
}

func davRequest(_ *testing.T, g *guest, _, file string) (url, token string) {
	return g.site.Endpoint("http") + "/dav/" + g.name + "/" + file, g.token
}

func adminRequest(_ *testing.T, g *guest, _, file string) (url, token string) {
	return g.Hub.Endpoint("api") + "/api/v1/portals/" + g.name + "/file?path=/" + file, g.token
}

func s3Request(t *testing.T, g *guest, method, file string) (url, token string) {
	signer := s3.NewPresignClient(harness.S3(g.site.Endpoint("s3"), g.key.Access, g.key.Secret))
	signed, err := signer.PresignGetObject(g.ctx, &s3.GetObjectInput{Bucket: &g.name, Key: &file})
	if method == http.MethodPut {
		signed, err = signer.PresignPutObject(g.ctx, &s3.PutObjectInput{Bucket: &g.name, Key: &file})
	}
	must(t, err)
	return signed.URL, ""
}

// sender returns a function that makes one request, and returns the body of a success.
func (g *guest) sender(t *testing.T, locate locator, method, file string) func(io.Reader) (io.ReadCloser, error) {
	url, token := locate(t, g, method, file)
	client := harness.OpenWeb(t, url, "", "")
	return func(body io.Reader) (io.ReadCloser, error) {
		r, err := http.NewRequestWithContext(g.ctx, method, client.URL, body)
		if err != nil {
			return nil, err
		}
		if token != "" {
			r.Header.Set("Authorization", "Bearer "+token)
		}
		if body != nil {
			r.ContentLength = uploadSize
		}
		answer, err := client.HTTP.Do(r)
		if err != nil {
			return nil, err
		}
		if answer.StatusCode >= http.StatusMultipleChoices {
			defer answer.Body.Close()
			text, _ := io.ReadAll(answer.Body)
			return nil, fmt.Errorf("%s: %s", answer.Status, text)
		}
		return answer.Body, nil
	}
}

func download(name, protocol string, locate locator) hold {
	return hold{name: name, protocol: protocol, once: true, begin: func(t *testing.T, g *guest) func() error {
		body, err := g.sender(t, locate, http.MethodGet, "large")(nil)
		must(t, err)
		return downloading(t, body)
	}}
}

func upload(name, protocol string, locate locator) hold {
	return hold{name: name, protocol: protocol, writes: true, once: true, begin: func(t *testing.T, g *guest) func() error {
		send := g.sender(t, locate, http.MethodPut, newName())
		return uploading(t, g, func(body io.Reader) error {
			answer, err := send(body)
			if err != nil {
				return err
			}
			return answer.Close()
		})
	}}
}
