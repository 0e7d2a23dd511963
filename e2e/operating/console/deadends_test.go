package console

import (
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/protocols/fuse"
)

// TestNoDeadEnds runs each flow on a hub of its own. The flows set their scenes through the API.
func TestNoDeadEnds(t *testing.T) {
	need(t, installAll)
	for _, flow := range []string{"restores", "quotasFollowRenames", "entries", "backgroundUpload", "signInLinks", "forms"} {
		t.Run(flow, func(t *testing.T) {
			f := newFabric(t)
			browse(t, f.url, flow, actions{"request": f.requests(t), "link": f.links(t)})
		})
	}
}

func TestRevokingAndMounting(t *testing.T) {
	need(t, installAll)
	need(t, fuse.Available)
	f := newFabric(t)
	west := f.addSpoke(t, "west", harness.Spec{NFS: true})
	second, err := f.JoinSpoke(t.Context(), "west", "west-2", harness.Spec{})
	must(t, err)
	status, err := second.Admin.Status(t.Context())
	must(t, err)
	browse(t, f.url, "revokingAndMounting", actions{
		"request": f.requests(t),
		"kill the second node": func(string) string {
			second.Kill()
			return status.Node
		},
		"mount": func(string) string {
			dir := filepath.Join(f.Dir, "mnt")
			must(t, west.Mount(t.Context(), dir))
			return dir
		},
	})
}
