package node

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

func TestASnapshotIsBrowsedWithinItsPortal(t *testing.T) {
	f, ctx := newFabric(t, 1, withAPI), t.Context()
	f.namespace("data")
	hub, c := f.hubs[0].socket, f.client(f.user("root", "admin", ""), f.hubs[0])
	write := func(path, text string) { noError(t, hub.Write(ctx, "data", path, strings.NewReader(text))) }
	noError(t, hub.MakeDir(ctx, "data", "/team/gone/deep"))
	write("/secret", "of another team")
	write("/team/gone/deep/result", "1")
	write("/team/notes", "1")
	noError(t, hub.SetPortal(ctx, system.Portal{Name: "team", Namespace: "data", Path: "/team"}))
	noError(t, hub.TakeSnapshot(ctx, admin.Snapshot{Namespace: "data", Name: "all"}))
	noError(t, hub.TakeSnapshot(ctx, admin.Snapshot{Namespace: "data", Name: "own", Path: "/team/gone"}))
	noError(t, c.RemoveTree(ctx, "team", "/gone"))
	write("/team/notes", "22")

	names := func(snapshot, path string) (all []string) {
		for _, e := range got(c.SnapshotEntries(ctx, "team", snapshot, path)).must(t) {
			all = append(all, e.Name)
		}
		return all
	}
	equal(t, "above the portal", fmt.Sprint(names("all", "/..")), "[gone notes]")
	equal(t, "a removed directory's own snapshot", fmt.Sprint(names("own", "/gone/deep")), "[result]")
	wantCode(t, "outside the snapshot", got(c.SnapshotEntries(ctx, "team", "own", "/")).err, fabric.NotExist)
	wantCode(t, "a file", got(c.SnapshotEntries(ctx, "team", "all", "/notes")).err, fabric.NotDir)

	nowhere := api.RestoreRequest{Snapshot: "all", Path: "/notes", To: "/none/notes"}
	wantCode(t, "a preview into a missing directory", got(c.PreviewRestore(ctx, "team", nowhere)).err, fabric.NotExist)
	noError(t, got(c.PreviewRestore(ctx, "team", api.RestoreRequest{Snapshot: "all", Path: "/gone/deep/result"})).err)
	preview := got(c.PreviewRestore(ctx, "team", api.RestoreRequest{Snapshot: "all", Path: "/"})).must(t)
	equal(t, "the preview", fmt.Sprint(preview), "{true 1 [/notes]}")
	equal(t, "entries after the preview", len(got(c.Entries(ctx, "team", "/")).must(t)), 1)
}

func TestASchedulesPreviewNamesWhatItWouldRemove(t *testing.T) {
	f, ctx := newFabric(t, 1, withAPI), t.Context()
	f.namespace("data")
	c := f.client(f.user("root", "admin", ""), f.hubs[0])
	got(c.PutSchedule(ctx, "data", api.Schedule{Tiers: []api.Tier{{Every: 1000 * 24 * time.Hour, Keep: 5}}})).must(t)
	var taken []api.Snapshot
	harness.Eventually(t, "the schedule takes a snapshot", func() error {
		taken = got(c.Snapshots(ctx, "data")).must(t)
		return unless(len(taken) > 0)
	})
	// A period that begins now, so that the next snapshot is due and displaces the first.
	shorter := api.Schedule{Tiers: []api.Tier{{Every: time.Duration(time.Now().UnixNano()), Keep: 1}}}
	equal(t, "removed", fmt.Sprint(got(c.PreviewSchedule(ctx, "data", shorter)).must(t).Removed), "["+taken[0].Name+"]")
	equal(t, "snapshots after the preview", len(got(c.Snapshots(ctx, "data")).must(t)), 1)
}

func TestRenameReplacesNothingAndStaysInItsPortal(t *testing.T) {
	f, ctx := newFabric(t, 1, withAPI), t.Context()
	f.namespace("data")
	hub, c := f.hubs[0].socket, f.client(f.user("root", "admin", ""), f.hubs[0])
	for _, dir := range []string{"/team/a", "/team/b", "/team/limited"} {
		noError(t, hub.MakeDir(ctx, "data", dir))
	}
	noError(t, hub.SetQuota(ctx, admin.Quota{Namespace: "data", Path: "/team/limited", Inodes: 10}))
	noError(t, hub.SetPortal(ctx, system.Portal{Name: "team", Namespace: "data", Path: "/team"}))
	noError(t, hub.SetPortal(ctx, system.Portal{Name: "frozen", Namespace: "data", Path: "/team", ReadOnly: true}))
	for to, code := range map[string]fabric.Code{
		"/b": fabric.Exist, "/": fabric.Invalid, "/a/inner": fabric.Invalid, "/none/a": fabric.NotExist, "/limited/a": fabric.CrossDevice,
	} {
		wantCode(t, "a move to "+to, c.Rename(ctx, "team", api.RenameRequest{Path: "/a", To: to}), code)
	}
	wantCode(t, "in a read-only portal", c.Rename(ctx, "frozen", api.RenameRequest{Path: "/a", To: "/c"}), fabric.ReadOnly)
	noError(t, c.Rename(ctx, "team", api.RenameRequest{Path: "/a", To: "/../b/c"}))
	equal(t, "the moved directory", got(hub.List(ctx, "data", "/team/b")).must(t)[0].Name, "c")
}
