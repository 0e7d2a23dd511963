package conform

import (
	"net"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fstest"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/protocols/s3"
)

// What more than one client cannot say.
const (
	noKillPriv cannot = "only a write drops setuid"
	noNode     cannot = "what is made has a name and a type"
	noOpen     cannot = "only regular files are opened at the server"
	noOrder    cannot = "a listing has the protocol's order"
	noSign     cannot = "a number is out of the protocol's range"
)

// suite runs all of fstest: its cases, random operations of several users against memfs, and callers at once
// in one directory.
func suite(t *testing.T, w fstest.World) {
	w.IverLags = true
	fstest.Run(t, w)
	fstest.Seeds(t, 4, func(t *testing.T, seed uint64) {
		s := memfs.New(0o777, nil)
		ref := fstest.World{Portals: []fabric.Portal{s.Show("main", fabric.RootIno, fabric.Policy{})}}
		fstest.Random(t, w, ref, seed, 400)
	})
	fstest.Seeds(t, 2, func(t *testing.T, seed uint64) { fstest.Race(t, w, seed) })
}

func portalOf(t *testing.T, portals fabric.Portals, name string) fabric.Portal {
	t.Helper()
	p, err := portals.Portal(name)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestSuiteOverFUSE(t *testing.T) {
	harness.Root(t)
	s := local(t)
	p := newThrough(t, portalOf(t, s.Portals, "main"), overMount(t, mount(t, s.Spoke)),
		"lookup", "stat", "setattr", "make", "link", "rename", "remove", "readdir", "readlink", "xattr",
		"open", "fstat", "read", "write", "append", "punch", "seek", "sync")
	suite(t, fstest.World{Portals: []fabric.Portal{p}, AnyError: true})
}

func TestSuiteOverNFS(t *testing.T) {
	s := newNFS(t, system.Portal{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true})
	direct := portalOf(t, s.site.Portals, "main")
	p := newThrough(t, direct, &overNFS{portal: direct, conn: s.raw(t, 0)},
		"statfs", "lookup", "stat", "access", "setattr", "make", "link", "rename", "remove", "readdir", "readlink",
		"open", "read", "write", "sync")
	suite(t, fstest.World{Portals: []fabric.Portal{p}})
}

// rootKey is the one key of a server.
type rootKey struct{}

func (rootKey) Used(string) {}

func (rootKey) Key(access string) (s3.Key, bool) {
	return s3.Key{Access: "root", Secret: "secret"}, access == "root"
}

// This is the one test that serves S3 in this process.
func TestSuiteOverS3(t *testing.T) {
	s := local(t)
	addr, err := harness.FreeAddr()
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() { served <- s3.New(s3.Config{Listen: addr}, s.Portals, rootKey{}, nil).Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-served; err != nil {
			t.Error(err)
		}
	})
	harness.Eventually(t, "S3 is served", func() error {
		c, err := net.Dial("tcp", addr)
		if err == nil {
			c.Close()
		}
		return err
	})
	direct := portalOf(t, s.Portals, "main")
	sdk := &overS3{portal: direct, root: direct.As(fabric.Root()), sdk: harness.S3("http://"+addr, "root", "secret")}
	p := newThrough(t, direct, sdk, "lookup", "make", "remove", "readdir", "open", "read")
	suite(t, fstest.World{Portals: []fabric.Portal{p}})
}
