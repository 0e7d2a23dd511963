package conform

import (
	"errors"
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/protocols/nfs"
)

// another starts a second server of the site, and returns its address.
func (s *nfsSite) another(t *testing.T, cfg nfs.Config) string {
	addr, _, stop := serveNFSWith(t, cfg, s.site.Portals)
	t.Cleanup(stop)
	return addr
}

func dial4(t *testing.T, addr, export string, uid uint32) *nfs4client.Client {
	t.Helper()
	c, err := nfs4client.Dial(addr, export, uid, uid)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

func wantStatus(t *testing.T, what string, err error, want v4.Nfsstat4) {
	t.Helper()
	if err != nfs4client.Status(want) {
		t.Errorf("%s: got %v, want %v", what, err, nfs4client.Status(want))
	}
}

func errOf[T any](_ T, err error) error { return err }

func TestNFS4Refusals(t *testing.T) {
	s := newNFS(t)
	c := dial4(t, s.another(t, nfs.Config{States: 8}), "/main", 1000)
	root := &v4.NfsArgop4_OP_PUTROOTFH{}
	wantStatus(t, "no session", errOf(c.Send(root)), v4.NFS4ERR_OP_NOT_IN_SESSION)
	wantStatus(t, "a long compound", errOf(c.Do(slices.Repeat([]nfs4client.Op{root}, 32)...)), v4.NFS4ERR_TOO_MANY_OPS)
	wantStatus(t, "an operation of 4.0", errOf(c.Do(&v4.NfsArgop4_OP_RENEW{})), v4.NFS4ERR_NOTSUPP)
	wantStatus(t, "an operation of 4.2 in 4.1", errOf(c.Do(&v4.NfsArgop4_OP_SEEK{})), v4.NFS4ERR_OP_ILLEGAL)
	wantStatus(t, "no handle", errOf(c.Do(&v4.NfsArgop4_OP_GETFH{})), v4.NFS4ERR_NOFILEHANDLE)
	wantStatus(t, "leaving the portal", errOf(c.Handle("..")), v4.NFS4ERR_BADNAME)

	must(t, errors.Join(errOf(c.Create("a")), errOf(c.Create("b"))))
	wantStatus(t, "too many opens", errOf(c.Create("c")), v4.NFS4ERR_NOSPC)
	wantStatus(t, "the refused file", errOf(c.Stat("c")), v4.NFS4ERR_NOENT)

	c.Minor = 0
	wantStatus(t, "version 4.0", errOf(c.Send(root)), v4.NFS4ERR_MINOR_VERS_MISMATCH)
	if _, err := nfs4client.Dial(s.another(t, nfs.Config{MaxVersion: 3}), "/main", 0, 0); !strings.Contains(fmt.Sprint(err), "not accepted") {
		t.Errorf("with version 4 off: %v", err)
	}
}

func TestNFS4ChangesHappenOnce(t *testing.T) {
	s := newNFS(t)
	c := dial4(t, s.addr, "/main", 1000)
	must(t, c.Mkdir("d"))
	must(t, c.Connect(s.addr))
	must(t, errOf(c.Repeat(c.MkdirOps("d")...)))
	wantStatus(t, "another request in the same slot", errOf(c.Repeat(c.MkdirOps("e")...)), v4.NFS4ERR_SEQ_FALSE_RETRY)

	// The reply was lost with the server, so the client sends the request again, first in the old session.
	must(t, c.Connect(s.another(t, nfs.Config{})))
	wantStatus(t, "the old session", errOf(c.Repeat(c.MkdirOps("d")...)), v4.NFS4ERR_BADSESSION)
	must(t, errors.Join(c.NewSession(), c.CompleteReclaim(), c.Mkdir("d")))
	wantStatus(t, "a new request", c.Mkdir("d"), v4.NFS4ERR_EXIST)
}

func TestNFS4PortalRules(t *testing.T) {
	main := system.Portal{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true}
	elsewhere := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}
	other := system.Portal{Name: "other", Namespace: "main", Path: "/"}
	s := newNFS(t, main, other, system.Portal{Name: "remote", Namespace: "main", Path: "/", Clients: elsewhere},
		system.Portal{Name: "secure", Namespace: "main", Path: "/", PrivilegedPorts: true})
	c := dial4(t, s.addr, "/", 0)
	if names, err := c.List("/"); err != nil || !slices.Equal(names, []string{"main", "other"}) {
		t.Errorf("the root has %q: %v", names, err)
	}
	wantStatus(t, "another network's portal", errOf(c.Handle("remote")), v4.NFS4ERR_ACCESS)
	wantStatus(t, "an ordinary port", errOf(c.Handle("secure")), v4.NFS4ERR_ACCESS)
	wantStatus(t, "a directory in the root", c.Mkdir("new"), v4.NFS4ERR_ROFS)
	must(t, c.Put("other/squashed", nil))
	if info, err := c.Stat("main/squashed"); err != nil || info.UID != 65534 {
		t.Errorf("squashed root has made %+v: %v", info, err)
	}
	wantStatus(t, "a rename between portals", c.Rename("main/squashed", "other/moved"), v4.NFS4ERR_XDEV)

	f, err := c.Create("main/of-root")
	must(t, err)
	c.UID = 1000
	wantStatus(t, "another user under root's open", f.Overwrite([]byte("x")), v4.NFS4ERR_ACCESS)
	c.UID = 0
	must(t, f.Overwrite([]byte("x")))
	main.NoRootSquash = false
	s.site.Spoke.Show([]system.Portal{main, other})
	wantStatus(t, "root's open after root was squashed", f.Overwrite([]byte("x")), v4.NFS4ERR_ACCESS)

	// A client that is shut out cannot close its files, and must not keep others from them.
	f, err = c.Open("main/squashed", nfs4client.Read, nfs4client.Write)
	must(t, err)
	wantStatus(t, "a share reservation through another portal", c.Put("other/squashed", nil), v4.NFS4ERR_SHARE_DENIED)
	main.Clients = elsewhere
	s.site.Spoke.Show([]system.Portal{main, other})
	wantStatus(t, "closing", f.Close(), v4.NFS4ERR_ACCESS)
	must(t, c.Put("other/squashed", nil))
}

func TestNFS4OpenFileOutlivesItsName(t *testing.T) {
	s := newNFS(t)
	reader, remover := dial4(t, s.addr, "/main", 1000), dial4(t, s.addr, "/main", 1000)
	must(t, remover.Put("f", []byte("content")))
	f, err := reader.Open("f", nfs4client.Read, 0)
	must(t, errors.Join(err, remover.Remove("f"), f.Do(&v4.NfsArgop4_OP_GETATTR{})))
	if got, err := io.ReadAll(io.NewSectionReader(f, 0, 100)); err != nil || string(got) != "content" {
		t.Errorf("read %q: %v", got, err)
	}
	must(t, f.Close())
	wantStatus(t, "after the close", f.Do(&v4.NfsArgop4_OP_GETATTR{}), v4.NFS4ERR_STALE)
}

func TestNFS4LocksEndWithTheirClient(t *testing.T) {
	t.Parallel() // it waits for a lease
	s := newNFS(t)
	rival := dial4(t, s.addr, "/main", 1000)
	lock := func(c *nfs4client.Client, name string) (held, wanted *nfs4client.File) {
		wanted, err := rival.Create(name)
		must(t, err)
		held, err = c.Create(name)
		must(t, errors.Join(err, held.Lock(false)))
		wantStatus(t, "a second lock", wanted.Lock(false), v4.NFS4ERR_DENIED)
		return held, wanted
	}
	c := dial4(t, s.addr, "/main", 1000)
	_, wanted := lock(c, "rebooted")
	c.Boot++
	must(t, c.NewSession())
	harness.Eventually(t, "a restarted client's lock is free", func() error { return wanted.Lock(false) })

	c = dial4(t, s.another(t, nfs.Config{Lease: 5 * time.Second}), "/main", 1000)
	held, wanted := lock(c, "silent")
	harness.Eventually(t, "a silent client's lock is free", func() error { return wanted.Lock(false) })
	must(t, wanted.Close())
	wantStatus(t, "a write after the lease", held.Overwrite([]byte("x")), v4.NFS4ERR_BADSESSION)
	must(t, errors.Join(c.NewSession(), held.Reclaim()))
	wantStatus(t, "reclaiming what another has had", held.Lock(true), v4.NFS4ERR_RECLAIM_BAD)
	must(t, c.CompleteReclaim())
	wantStatus(t, "a write under the lost lock", held.Overwrite([]byte("x")), v4.NFS4ERR_IO)
	harness.Eventually(t, "the client locks again", func() error { return held.Lock(false) })
	must(t, held.Overwrite([]byte("x")))
}

func TestNFS4DeadClientLosesItsDelegations(t *testing.T) {
	t.Parallel() // it waits for a recall
	s := newNFS(t)
	far, err := s.site.Join(t.Context(), "far")
	must(t, err)
	plain, dead := dial4(t, s.addr, "/main", 1000), dial4(t, s.another(t, nfs.Config{Delegations: "all"}), "/main", 1000)
	var files []*nfs4client.File
	for _, name := range []string{"a", "b"} {
		must(t, plain.Put(name, []byte("old")))
		if f, err := plain.Open(name, nfs4client.Read, 0); err != nil || f.Delegation != nil {
			t.Fatalf("a live file is delegated by default: %v", err)
		}
		harness.Eventually(t, "the file is delegated", func() error {
			f, err := dead.Open(name, nfs4client.Read, 0)
			if must(t, err); f.Delegation == nil {
				return errors.New("it is not")
			}
			files = append(files, f)
			return nil
		})
	}
	verifier := portalOf(t, s.site.Portals, "main").Verifier()
	fs := portalOf(t, far.Site, "main").As(fabric.Root())
	a, err := fs.Lookup(t.Context(), fs.Root(), "a")
	must(t, errors.Join(err, errOf(fs.SetAttr(t.Context(), a.Ino, fabric.SetAttr{Set: fabric.SetSize}))))
	for _, f := range files {
		read := &v4.NfsArgop4_OP_READ{Opread: v4.Read4args{Stateid: *f.Delegation}}
		wantStatus(t, "a read under the delegation", f.Do(read), v4.NFS4ERR_DELEG_REVOKED)
	}
	if portalOf(t, s.site.Portals, "main").Verifier() != verifier {
		t.Error("the dead client has cost its spoke the session")
	}
}
