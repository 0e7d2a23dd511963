package sftp

import (
	"context"
	"crypto/ed25519"
	"errors"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/protocols/fronttest"
)

// rig is a server with a client that has signed in.
type rig struct {
	*fronttest.Site
	addr    string
	hostKey ssh.Signer
	ssh     *ssh.Client
	client  *sftp.Client
}

func newRig(t *testing.T) *rig {
	r := &rig{Site: fronttest.New(t)}
	_, key, err := ed25519.GenerateKey(nil)
	r.Must(err)
	r.hostKey, err = ssh.NewSignerFromKey(key)
	r.Must(err)
	r.addr = r.Serve(func(ctx context.Context, l net.Listener) error {
		return Serve(ctx, l, Config{HostKey: r.hostKey, Portals: r.Site, Logins: r.Logins, Log: r.Log})
	})
	r.ssh, err = r.signIn(ssh.Password(fronttest.Password))
	r.Must(err)
	r.client, err = sftp.NewClient(r.ssh, sftp.UseConcurrentWrites(true))
	r.Must(err)
	return r
}

func (r *rig) signIn(how ssh.AuthMethod) (*ssh.Client, error) {
	return ssh.Dial("tcp", r.addr, &ssh.ClientConfig{
		User: fronttest.User, Auth: []ssh.AuthMethod{how}, HostKeyCallback: ssh.FixedHostKey(r.hostKey.PublicKey()),
	})
}

func (r *rig) put(name string, flags int, text string) error {
	f, err := r.client.OpenFile(name, os.O_WRONLY|os.O_CREATE|flags)
	if err != nil {
		return err
	}
	_, err = f.Write([]byte(text))
	return errors.Join(err, f.Sync(), f.Close())
}

func (r *rig) get(name string) string {
	f, err := r.client.Open(name)
	r.Must(err)
	var text strings.Builder
	_, err = f.WriteTo(&text)
	r.Must(errors.Join(err, f.Close()))
	return text.String()
}

func TestOpenFlags(t *testing.T) {
	r := newRig(t)
	long := strings.Repeat("0123456", 100_000)
	for _, c := range []struct {
		flags      int
		text, want string
	}{{os.O_EXCL, long, long}, {os.O_TRUNC, "short", "short"}, {os.O_APPEND, "er", "shorter"}, {0, "S", "Shorter"}} {
		r.Must(r.put("/main/f", c.flags, c.text))
		if got := r.get("/main/f"); got != c.want {
			t.Errorf("flags %#x: the file has %d bytes: %.20q", c.flags, len(got), got)
		}
	}
	if r.put("/main/f", os.O_EXCL, "") == nil {
		t.Error("an exclusive create has opened an existing file")
	}
}

func TestNames(t *testing.T) {
	r := newRig(t)
	c := r.client
	r.Must(errors.Join(c.Mkdir("/main/d"), r.put("/main/a", 0, "a"), r.put("/main/d/b", 0, "b")))
	if c.Rename("/main/a", "/main/d/b") == nil || c.RemoveDirectory("/main/d") == nil {
		t.Error("a plain rename or rmdir has removed a file")
	}
	r.Must(errors.Join(c.PosixRename("/main/a", "/main/d/b"), c.Link("/main/d/b", "/main/d/hard"),
		c.Symlink("hard", "/main/d/soft"), c.Remove("/main/d/b")))
	names, err := c.Glob("/main/d/*")
	r.Must(err)
	slices.Sort(names)
	if got := r.get("/main/d/soft"); got != "a" || !slices.Equal(names, []string{"/main/d/hard", "/main/d/soft"}) {
		t.Errorf("the directory has %v, and the link leads to %q", names, got)
	}
}

func TestAHandleFollowsItsFile(t *testing.T) {
	r := newRig(t)
	f, err := r.client.Create("/main/old")
	r.Must(err)
	when := time.Unix(1e9, 0)
	r.Must(errors.Join(r.client.Rename("/main/old", "/main/new"), f.Truncate(3), f.Chmod(0o600), r.client.Chtimes("/main/new", when, when)))
	info, err := f.Stat()
	r.Must(err)
	if info.Size() != 3 || info.Mode() != 0o600 || !info.ModTime().Equal(when) || info.Sys().(*sftp.FileStat).UID != fronttest.UID {
		t.Errorf("the file has %+v", info.Sys())
	}
}

func TestErrors(t *testing.T) {
	r := newRig(t)
	for name, want := range map[string]error{"/main/none/f": os.ErrNotExist, "/read-only/f": os.ErrPermission, "/f": os.ErrPermission} {
		if err := r.put(name, 0, ""); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestAWriteOnlyHandleCannotBeRead(t *testing.T) {
	r := newRig(t)
	r.Must(r.put("/main/f", 0, "text"))
	f, err := r.client.OpenFile("/main/f", os.O_WRONLY)
	r.Must(err)
	if _, err := f.Read(make([]byte, 4)); err == nil || r.get("/main/f") != "text" {
		t.Errorf("the read returns %v, and the file has %q", err, r.get("/main/f"))
	}
}

func TestHandlesAreLimited(t *testing.T) {
	r := newRig(t)
	var last *sftp.File
	for range maxHandles {
		f, err := r.client.Create("/main/f")
		r.Must(err)
		last = f
	}
	if r.put("/main/f", 0, "") == nil {
		t.Error("a file was opened beyond the limit")
	}
	r.Must(errors.Join(last.Close(), r.put("/main/f", 0, "")))
}

func TestOnlyUsersGetOnlySFTP(t *testing.T) {
	r := newRig(t)
	for name, how := range map[string]ssh.AuthMethod{"password": ssh.Password("wrong"), "key": ssh.PublicKeys(r.hostKey)} {
		if _, err := r.signIn(how); err == nil {
			t.Errorf("a wrong %s signs in", name)
		}
	}
	if _, err := r.ssh.Dial("tcp", r.addr); err == nil {
		t.Error("a port is forwarded")
	}
	session, err := r.ssh.NewSession()
	r.Must(err)
	if said, err := session.CombinedOutput("true"); err == nil || !strings.Contains(string(said), "only SFTP") {
		t.Errorf("a command gives %q, %v", said, err)
	}
}

func TestAChangeKnowsWhetherItsClientWaits(t *testing.T) {
	r := newRig(t)
	r.CheckWaiting(func() { r.client.Remove("/main/f") }, r.ssh, true)
}
