package node

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/fsutil"
)

// Clients of NFS and FUSE name files by inode, long after they have looked them up.
func TestTheAccessAuditFollowsPaths(t *testing.T) {
	f := newFabric(t, 1, withAPI)
	hub, ctx := f.hubs[0], t.Context()
	f.namespace("data")
	c := f.client(f.user("auditor", "admin:data", ""), hub)
	got(c.PutPortal(ctx, api.Portal{Name: "data", Namespace: "data", Audit: true})).must(t)
	noError(t, hub.socket.MakeDir(ctx, "data", "/a/b"))
	noError(t, hub.socket.Write(ctx, "data", "/a/b/file", strings.NewReader("content")))
	atHub, west := got(hub.rootOf("data")).must(t), f.spoke("west", "data")
	file, root := got(fsutil.Lookup(ctx, atHub, "/a/b/file")).must(t).Ino, atHub.Root()
	portal := got(west.spoke.Site.Portal("data")).must(t)
	fs := portal.As(fabric.Cred{Origin: &fabric.Origin{Protocol: "nfs"}})

	open := func(ino fabric.Ino, want string) {
		t.Helper()
		noError(t, got(fs.Open(ctx, ino, fabric.OpenRead)).must(t).Close(ctx))
		harness.Eventually(t, "the read of "+want, func() error {
			page, err := c.SearchAccesses(ctx, api.AccessQuery{Namespace: "data", Site: "west", Action: "read", Limit: 1})
			if err != nil || len(page.Entries) != 1 || page.Entries[0].Path != want {
				return fmt.Errorf("got %+v, %v", page, err)
			}
			return nil
		})
	}
	rename := func(by fabric.FS, old, name string) {
		t.Helper()
		_, _, err := by.Rename(ctx, root, old, root, name, 0)
		noError(t, err)
	}
	open(file, "/a/b/file") // the spoke has never seen its name
	got(fsutil.Lookup(ctx, fs, "/a/b/file")).must(t)
	rename(fs, "a", "here")
	open(file, "/here/b/file")
	rename(atHub, "here", "elsewhere")
	open(file, "/elsewhere/b/file")
	noError(t, hub.socket.TakeSnapshot(ctx, admin.Snapshot{Namespace: "data", Name: "then", Path: "/"}))
	open(got(fsutil.Lookup(ctx, fs, "/.snapshot/then/elsewhere/b/file")).must(t).Ino, "/.snapshot/then/elsewhere/b/file")

	var export strings.Builder
	noError(t, c.ExportAccesses(ctx, api.AccessQuery{Namespace: "data", Site: "home", Action: "write"}, &export))
	if text := export.String(); !strings.Contains(text, `"protocol":"admin"`) || !strings.Contains(text, `"path":"/a/b/file"`) {
		t.Errorf("the write through the admin socket is missing: %s", text)
	}
	report := got(hub.socket.Garbage(ctx, "data")).must(t)
	if slices.ContainsFunc(report.Unknown, func(key string) bool { return strings.Contains(key, "access") }) {
		t.Errorf("the audit counts as unknown objects: %v", report.Unknown)
	}
}
