package console

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/randperm"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// password is that of every user. The flows have it too.
const password = "correct horse battery"

// testFabric is a hub with the namespace "main", the admin alice, and the spokes that a test adds.
type testFabric struct {
	*harness.World
	url    string
	spokes map[string]*harness.Node
	mount  string // of main at the hub, once files has been called
}

func newFabric(t *testing.T) *testFabric { return newFabricOn(t, harness.Spec{}) }

func newFabricOn(t *testing.T, hub harness.Spec) *testFabric {
	api := freeAddr(t)
	hub.Config = fmt.Sprintf("[hub.api]\nlisten = %q\n", api)
	f := &testFabric{World: harness.Open(t, hub), url: "https://" + api, spokes: map[string]*harness.Node{}}
	f.addUser(t, admin.User{Name: "alice", Roles: system.Roles{{Role: system.Admin}}})
	return f
}

func (f *testFabric) addUser(t *testing.T, u admin.User) {
	must(t, f.Hub.Admin.SetUser(t.Context(), u))
	must(t, f.Hub.Admin.SetPassword(t.Context(), admin.PasswordChange{User: u.Name, Password: password}))
}

func (f *testFabric) addSpoke(t *testing.T, name string, spec harness.Spec) *harness.Node {
	n, err := f.Join(t.Context(), name, spec)
	must(t, err)
	f.spokes[name] = n
	return n
}

func (f *testFabric) write(t *testing.T, path string, content []byte) {
	must(t, f.Hub.Admin.MakeDir(t.Context(), "main", filepath.Dir(path)))
	must(t, f.Hub.Admin.Write(t.Context(), "main", path, bytes.NewReader(content)))
}

// requests is the action with which a flow calls the API as alice, in another session. Its argument is as for request.
func (f *testFabric) requests(t *testing.T) func(string) string {
	cookie, csrf := f.browserSession(t, "alice")
	return func(line string) string {
		resp, body := f.request(t, strings.Replace(line, " ", " "+api.Prefix, 1), "Cookie", cookie, api.CSRFHeader, csrf)
		if resp.StatusCode/100 != 2 {
			t.Fatalf("%s: %s", line, body)
		}
		return body
	}
}

// links is the action that makes a sign-in link for a user.
func (f *testFabric) links(t *testing.T) func(string) string {
	return func(user string) string {
		link, err := f.Hub.Admin.CreateSignInLink(t.Context(), admin.SignInLinkRequest{User: user})
		must(t, err)
		return link.URL
	}
}

// files fills a directory with files whose names are numbers, and of whose bytes a third are zero.
func (f *testFabric) files(t *testing.T, dir string, count, size int) {
	if f.mount == "" {
		need(t, fuse.Available)
		f.mount = filepath.Join(f.Dir, "mnt")
		must(t, f.Hub.Mount(t.Context(), f.mount))
	}
	must(t, os.MkdirAll(filepath.Join(f.mount, dir), 0o755))
	content := make([]byte, size)
	for i := range count {
		rand.Read(content[size/3:])
		must(t, os.WriteFile(filepath.Join(f.mount, dir, fmt.Sprintf("%07d", i)), content, 0o644))
	}
	harness.Eventually(t, "the files are published", func() error {
		s, err := f.Hub.Admin.Status(t.Context())
		for _, n := range s.Namespaces {
			if n.Dirty+n.Steps > 0 {
				return fmt.Errorf("%d files and %d operations are left", n.Dirty, n.Steps)
			}
		}
		return err
	})
}

// epoch reads the files of a directory at a spoke, in the order of PyTorch's sampler.
func epoch(t *testing.T, spoke *harness.Node, dir string, count, number int, think func()) {
	for _, i := range randperm.Perm(uint32(number), count) {
		if err := spoke.Admin.Read(t.Context(), "main", fmt.Sprintf("%s/%07d", dir, i), io.Discard); err != nil {
			t.Error(err)
			return
		}
		think()
	}
}
