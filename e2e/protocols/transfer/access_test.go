package transfer

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

func TestAccess(t *testing.T) {
	t.Parallel()
	w := openWorld(t, fronts(""), fronts(""))
	for name, test := range map[string]func(*testing.T, *world){
		"escapes": testNoEscape, "permissions": testPermissions, "revocation": testRevocation, "quota": testQuota,
	} {
		t.Run(name, func(t *testing.T) { test(t, w) })
	}
}

// testNoEscape gives carol only the portal "jail", which is a directory of "main".
func testNoEscape(t *testing.T, w *world) {
	alice := harness.OpenSFTP(t, w.hub.Endpoint("sftp"), "alice", password)
	files := harness.DialHTTP(t, w.hub.Endpoint("http"), "alice", password)
	must(t, alice.MkdirAll("main/outer/jail/sub"))
	must(t, alice.Mkdir("main/outer/jail/.spokefs"))
	for _, name := range []string{"secret", "jail/.spokefs/secret", "jail/inside"} {
		must(t, files.Put("main/outer/"+name, []byte(name)))
	}
	links := map[string]string{
		"up": "..", "relative": "../secret", "absolute": "/main/outer/secret", "host": "/etc/passwd", "round": "sub/../../jail/inside",
		"state": ".spokefs", "loop": "loop", "sub/good": "../inside", "named": "/jail/sub/good",
	}
	for name, target := range links {
		must(t, alice.Symlink(target, "main/outer/jail/"+name))
	}
	w.addPortal(t, system.Portal{Name: "jail", Path: "/outer/jail"})
	w.addUser(t, "carol", 1001, "jail") // mode bits would let her do everything
	for protocol, c := range clients(t, w.hub, "carol") {
		if names, err := c.List("/"); !slices.Equal(names, []string{"jail"}) {
			t.Errorf("%s: portals: %q, %v", protocol, names, err)
		}
		if names, err := c.List("jail"); slices.Contains(names, ".spokefs") || !slices.Contains(names, "named") {
			t.Errorf("%s: names: %q, %v", protocol, names, err)
		}
		if got, err := c.Get("jail/named"); string(got) != "jail/inside" {
			t.Errorf("%s: a link within the portal: %q, %v", protocol, got, err)
		}
		for path := range strings.FieldsSeq(`main/outer/secret jail/../secret jail/../main/outer/secret jail/up/secret jail/relative
			jail/absolute jail/host jail/round jail/.spokefs/secret jail/state/secret jail/loop`) {
			if got, err := c.Get(path); err == nil {
				t.Errorf("%s reads %s: %q", protocol, path, got)
			}
			if c.Put(path, []byte("changed")) != nil {
				continue
			}
			// An upload may replace a link itself, which stays within the portal.
			target, isLink := links[strings.TrimPrefix(path, "jail/")]
			if info, err := alice.Lstat("main/outer/" + path); !isLink || err != nil || !info.Mode().IsRegular() {
				t.Fatalf("%s writes through %s", protocol, path)
			}
			must(t, alice.Remove("main/outer/"+path))
			must(t, alice.Symlink(target, "main/outer/"+path))
		}
		if c.Rename("jail/inside", "jail/up/moved") == nil || c.Rename("jail/inside", "main/outer/moved") == nil {
			t.Errorf("%s moves a file out", protocol)
		}
	}
	carol := webAs(t, w.hub, "carol")
	for path := range strings.FieldsSeq("jail/../secret jail/%2e%2e/secret jail/sub%2f..%2f..%2fsecret jail/inside%00 jail/.snapshot/../../secret") {
		carol.expect(400, "GET files/"+path)
		carol.expect(400, "PUT files/"+path+"?parents x")
		carol.expect(400, "PROPFIND /dav/"+path, "Depth", "0")
		carol.expect(400, "COPY /dav/jail/inside", "Destination", "/dav/"+path)
	}
	carol.expect(404, "GET files/jail/..%5csecret")
	carol.expect(404, "GET files/jail/%252e%252e/secret")
	carol.expect(403, `POST copy/jail/relative {"to": "jail/copy"}`)
	carol.expect(403, "GET versions/jail/.spokefs/gone/secret")
	carol.expect(204, "DELETE /dav/jail/up") // the link, not the directory
	webAs(t, w.hub, "alice").reads("files/main/outer/secret", "secret")
}

func testPermissions(t *testing.T, w *world) {
	w.addPortal(t, system.Portal{Name: "frozen", Path: "/", ReadOnly: true})
	w.addPortal(t, system.Portal{Name: "squashed", Path: "/"})
	w.addPortal(t, system.Portal{Name: "nfs-only", Path: "/", Protocols: []string{"nfs"}})
	w.addUser(t, "root", 0)
	full, bob, root := harness.OpenSFTP(t, w.hub.Endpoint("sftp"), "alice", password), clients(t, w.hub, "bob"), clients(t, w.hub, "root")
	for protocol, alice := range clients(t, w.hub, "alice") {
		name := "/own-" + protocol
		must(t, alice.Put("main"+name, []byte("hers")))
		if _, err := bob[protocol].Get("frozen" + name); err != nil || bob[protocol].Put("main"+name, nil) == nil {
			t.Errorf("%s: bob cannot read alice's file, or can write to it: %v", protocol, err)
		}
		must(t, full.Chmod("main"+name, 0o600))
		must(t, alice.Put("main"+name, []byte("private"))) // keeps the mode
		if _, err := bob[protocol].Get("main" + name); err == nil {
			t.Errorf("%s: bob reads a private file", protocol)
		}
		if _, err := root[protocol].Get("squashed" + name); err == nil {
			t.Errorf("%s: root is not squashed", protocol)
		}
		if _, err := alice.Stat("nfs-only" + name); err == nil {
			t.Errorf("%s serves a portal that is only for NFS", protocol)
		}
		for i, err := range []error{alice.Put("frozen"+name, nil), alice.Mkdir("frozen/dir"), alice.Rename("frozen"+name, "frozen/new"), alice.Remove("frozen" + name)} {
			if err == nil {
				t.Errorf("%s: change %d of a read-only portal succeeds", protocol, i)
			}
		}
		if got, err := root[protocol].Get("main" + name); string(got) != "private" {
			t.Errorf("%s: root, where it is not squashed: %q, %v", protocol, got, err)
		}
	}
	webAs(t, w.hub, "bob").expect(403, `POST copy/main/own-rest {"to": "main/taken"}`)
}

func testRevocation(t *testing.T, w *world) {
	w.addUser(t, "dave", 1003)
	open := clients(t, w.west, "dave")
	dave := webAs(t, w.west, "dave")
	dave.expect(200, "GET list/")
	w.spokefs(t, "user", "update", "dave", "--disabled")
	for protocol, c := range open {
		harness.Eventually(t, protocol+" ends the session", func() error { _, err := c.Stat("main"); return unless(err != nil) })
	}
	dave.expect(401, "GET list/")

	must(t, w.hub.Admin.SetUser(t.Context(), admin.User{Name: "dave"}))
	dave.expect(401, "GET list/")
	harness.Eventually(t, "the log says why", func() error { return unless(w.west.Logged("user dave has no uid")) })
}

// testQuota shows that an upload that cannot be stored is not acknowledged.
func testQuota(t *testing.T, w *world) {
	all := clients(t, w.west, "alice")
	must(t, all["sftp"].Mkdir("main/small"))
	must(t, w.hub.Admin.SetQuota(t.Context(), admin.Quota{Namespace: "main", Path: "/small", Bytes: 1 << 20}))
	harness.Eventually(t, "the quota is in force", func() error {
		all, err := w.hub.Admin.Quotas(t.Context(), "main")
		return cmp.Or(err, unless(len(all) == 1 && !all[0].Counting))
	})
	for protocol, c := range all {
		if err := c.Put("main/small/"+protocol, random(4<<20)); err == nil {
			t.Errorf("%s stores 4 MiB under a quota of 1 MiB", protocol)
		}
	}
}

// The spoke is far from the hub, so that its uploads are still under way if they were acknowledged too early.
func TestAcknowledgedUploadsOutliveTheSpoke(t *testing.T) {
	t.Parallel()
	w := openWorldWith(t, harness.Spec{Config: fronts(""), Lease: 5 * time.Second}, "")
	for _, protocol := range []string{"sftp", "ftp", "rest", "dav"} {
		far, err := w.Join(t.Context(), "far-"+protocol, harness.Spec{Config: fronts(""), Wan: "20ms,50mbit"})
		must(t, err)
		content := random(1 << 20)
		must(t, clients(t, far, "alice")[protocol].Put("main/"+protocol, content))
		far.Kill()
		must(t, os.RemoveAll(far.Data()))
		t.Run(protocol, func(t *testing.T) {
			t.Parallel() // each waits for the lease of its spoke
			w.at(t, w.hub).hasRemote("main/"+protocol, content)
		})
	}
}

func TestInterruptedUploadsResume(t *testing.T) {
	t.Parallel()
	w := openWorld(t, fronts(""), fronts(""))
	s, content := w.at(t, w.west), random(2<<20)
	s.write("whole", content)

	conn, err := harness.OpenFTP(t, w.west.Endpoint("ftp"), "alice", password)
	must(t, err)
	if conn.Stor("main/file", io.MultiReader(bytes.NewReader(content[:700_001]), failingReader{})) == nil {
		t.Fatal("the upload was not interrupted")
	}
	size, err := conn.FileSize("main/file")
	if err != nil || size != 700_001 {
		t.Fatalf("%d bytes have arrived: %v", size, err)
	}
	if err := conn.StorFrom("main/file", bytes.NewReader(content), uint64(size+1)); !strings.Contains(fmt.Sprint(err), "cannot resume") {
		t.Errorf("resuming beyond the end: %v", err)
	}
	must(t, conn.StorFrom("main/file", bytes.NewReader(content[size:1<<20]), uint64(size)))

	client := harness.OpenSFTP(t, w.west.Endpoint("sftp"), "alice", password)
	f, err := client.OpenFile("main/file", os.O_WRONLY)
	must(t, err)
	if _, err := f.ReadAt(make([]byte, 10), 0); err == nil {
		t.Error("a write-only handle can be read")
	}
	_, err = f.WriteAt(content[1<<20:3<<19], 1<<20)
	must(t, err)
	client.Close() // with the file open
	s.sftp("reput whole main/file")
	s.hasRemote("main/file", content)
}

type failingReader struct{}

func (failingReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }
