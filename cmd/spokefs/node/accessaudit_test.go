package node

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/internal/testenv"
)

// Clients of NFS and FUSE name files by inode, long after they have looked them up.
func TestTheAccessAuditFollowsPaths(t *testing.T) {
	testenv.Long(t)
	f := newFabric(t, 1, withAPI)
	hub, ctx := f.hubs[0], t.Context()
	f.namespace("data")
	c := f.client(f.user("auditor", "admin:data", ""), hub)
	got(c.PutPortal(ctx, api.Portal{Name: "data", Namespace: "data", Audit: true})).must(t)
	noError(t, hub.socket.MakeDir(ctx, "data", "/a/b"))
	noError(t, hub.socket.Write(ctx, "data", "/a/b/file", strings.NewReader("content")))
	atHub, west := got(hub.rootOf(t.Context(), "data")).must(t), f.spoke("west", "data")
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

// An empty answer must mean that nobody did it.
func TestTheAccessAuditNamesEverybody(t *testing.T) {
	f := newFabric(t, 1, withAPI)
	hub, ctx := f.hubs[0], t.Context()
	f.namespace("data")
	c := f.client(f.user("auditor", "admin", ""), hub)
	setAudit := func(on bool) { got(c.PutPortal(ctx, api.Portal{Name: "data", Namespace: "data", Audit: on})).must(t) }
	setAudit(true)
	noError(t, hub.socket.SetUser(ctx, admin.User{Name: "carol", UID: new(uint32(1001))}))
	noError(t, hub.socket.MakeDir(ctx, "data", "/patients/1042"))
	noError(t, hub.socket.Write(ctx, "data", "/patients/1042/scan", strings.NewReader("scan")))
	noError(t, hub.socket.TakeSnapshot(ctx, admin.Snapshot{Namespace: "data", Name: "daily", Path: "/"}))
	portal := got(f.spoke("west", "data").spoke.Site.Portal("data")).must(t)
	for i, path := range []string{"/patients/1042/scan", "/.snapshot/daily/patients/1042/scan", "/patients/.snapshot/daily/1042/scan"} {
		fs := portal.As(fabric.Cred{Origin: &fabric.Origin{Protocol: "fuse", UID: uint32(1001 + i)}})
		noError(t, fsutil.ReadFile(ctx, fs, path, io.Discard))
	}
	noError(t, c.ReadFile(ctx, "data", "/patients/1042/scan", io.Discard))
	noError(t, c.Admin().At("west").Read(ctx, "data", "/patients/1042/scan", io.Discard))

	await := func(q api.AccessQuery, want string) {
		t.Helper()
		q.Action = fabric.ActionRead
		harness.Eventually(t, fmt.Sprintf("%+v finds %s", q, want), func() error {
			page, err := c.SearchAccesses(ctx, q)
			if found := describeCallers(page.Entries); err != nil || found != want {
				return fmt.Errorf("got %s, %v", found, err)
			}
			return nil
		})
	}
	const everybody = "home:auditor@127.0.0.1 west:1001 west:1002 west:1003 west:auditor@127.0.0.1"
	for q, want := range map[api.AccessQuery]string{
		{Path: "/patients/1042"}:           everybody,
		{Path: "data:/patients/1042/scan"}: everybody,
		{Path: "/.snapshot/daily"}:         "west:1002",
		{Path: "/patients/104"}:            "",
		{User: "carol"}:                    "west:1001",
		{User: "uid 1003"}:                 "west:1003",
		{User: "auditor", Site: "home"}:    "home:auditor@127.0.0.1",
		{Protocol: "admin", Site: "west"}:  "west:auditor@127.0.0.1",
		{Path: "data:", Namespace: "data"}: everybody,
	} {
		await(q, want)
	}
	now := time.Now()
	for _, q := range []api.AccessQuery{
		{Action: "open"}, {Protocol: "nfs3"}, {Site: "wets"}, {User: "carol at 10.0.0.1"}, {Path: "other:/", Namespace: "data"},
		{Since: now, Until: now.Add(-time.Hour)},
	} {
		_, err := c.SearchAccesses(ctx, q)
		wantCode(t, fmt.Sprintf("a search for %+v", q), err, fabric.Invalid)
		wantCode(t, fmt.Sprintf("an export of %+v", q), hub.socket.ExportAccesses(ctx, q, io.Discard), fabric.Invalid)
	}

	// Each change is followed by a query that begins after it.
	for _, step := range []struct {
		name   string
		change func()
		want   string
	}{
		{"turned off", func() { setAudit(false) }, "gap"},
		{"turned on again", func() { setAudit(true) }, ""},
		{"removed", func() { noError(t, hub.socket.RemovePortal(ctx, "data")) }, ""},
		{"created again without an audit", func() { setAudit(false) }, "gap"},
		{"removed again", func() { noError(t, hub.socket.RemovePortal(ctx, "data")) }, ""},
	} {
		step.change()
		page := got(c.SearchAccesses(ctx, api.AccessQuery{Since: time.Now(), User: "carol"})).must(t)
		equal(t, step.name, describeCallers(page.Entries), step.want)
	}
	await(api.AccessQuery{User: "carol"}, "gap gap west:1001")
}

func describeCallers(entries []api.AccessEntry) string {
	var all []string
	for _, e := range entries {
		switch {
		case e.Action == fabric.ActionGap:
			all = append(all, "gap")
		case e.User != "":
			all = append(all, e.Site+":"+e.User+"@"+e.Client)
		default:
			all = append(all, fmt.Sprint(e.Site, ":", *e.UID))
		}
	}
	slices.Sort(all)
	return strings.Join(all, " ")
}
