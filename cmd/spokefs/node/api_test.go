package node

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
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

// result is the outcome of a call, for use in an expression: got(c.Status(ctx)).must(t).
type result[T any] struct {
	v   T
	err error
}

func got[T any](v T, err error) result[T] { return result[T]{v, err} }

func (r result[T]) must(t *testing.T) T {
	t.Helper()
	noError(t, r.err)
	return r.v
}

func wantCode(t *testing.T, what string, err error, code fabric.Code) {
	t.Helper()
	if !errors.Is(err, code) {
		t.Errorf("%s: got %v, want %v", what, err, code)
	}
}

func equal[T comparable](t *testing.T, what string, got, want T) {
	t.Helper()
	if got != want {
		t.Errorf("%s: got %v, want %v", what, got, want)
	}
}

func TestAnyOfThreeNodesAnswers(t *testing.T) {
	testenv.Long(t)
	f, ctx := newFabric(t, 3, withAPI), t.Context()
	token := f.user("root", "admin", "")
	var clients []*api.Client
	for _, n := range f.hubs {
		clients = append(clients, f.client(token, n))
	}
	got(clients[0].PutNamespace(ctx, "data")).must(t)
	equal(t, "the default schedule", got(clients[1].Schedule(ctx, "data")).must(t).Tiers[0], api.Tier{Every: time.Hour, Keep: 24})
	got(clients[1].PutPortal(ctx, api.Portal{Name: "data", Namespace: "data"})).must(t)
	noError(t, clients[2].PutFile(ctx, "data", "/file", strings.NewReader("content")))
	f.spoke("west", "data")

	for i, c := range clients { // two of the three do not lead the namespace
		name := fmt.Sprint("by-", i)
		got(c.PutSnapshot(ctx, "data", "api-"+name, api.SnapshotRequest{})).must(t)
		noError(t, f.hubs[i].socket.TakeSnapshot(ctx, admin.Snapshot{Namespace: "data", Name: "socket-" + name}))
		equal(t, "quota", got(c.PutQuota(ctx, "data", "/", api.QuotaLimits{Inodes: int64(100 + i)})).must(t).Inodes, int64(100+i))
		if problems := got(f.hubs[i].socket.Fsck(ctx, admin.Fsck{Repair: true})).must(t); len(problems) > 0 {
			t.Errorf("problems after a repair: %+v", problems)
		}
		equal(t, "role of the spoke", got(c.SpokeStatus(ctx, api.SpokeNode{Spoke: "west"})).must(t).Role, "spoke")
		equal(t, "hub node", got(c.HubNodeStatus(ctx, "hub-2")).must(t).Node, "hub-2")
	}
	manual := slices.DeleteFunc(got(clients[0].Snapshots(ctx, "data")).must(t), func(s api.Snapshot) bool { return s.Auto })
	equal(t, "snapshots", len(manual), 6)

	once := api.WithIdempotencyKey(ctx, "key")
	job := got(clients[2].Scrub(once, "data", api.ScrubRequest{})).must(t)
	equal(t, "job repeated at another node", got(clients[1].Scrub(once, "data", api.ScrubRequest{})).must(t).ID, job.ID)
	noError(t, clients[0].Wait(ctx, job, nil, nil))
	equal(t, "jobs", len(got(clients[1].Jobs(ctx)).must(t)), 1)

	short := got(clients[0].CreateToken(ctx, "root", api.TokenRequest{Name: "short"})).must(t)
	elsewhere := f.client(short.Secret, f.hubs[1])
	got(elsewhere.Namespaces(ctx)).must(t)
	noError(t, clients[2].RemoveToken(ctx, "root", "short"))
	wantCode(t, "a token that another node has removed", got(elsewhere.Namespaces(ctx)).err, fabric.Denied)

	// What a node has recorded outlives it.
	awaitLog := func(c *api.Client, unreachable string) {
		const want = "[hub-3 local pid hub-3 root 127 hub-2 local pid hub-2 root 127 hub-1 local pid hub-1 root 127]"
		harness.Eventually(t, "the audit log has every snapshot", func() error {
			page := got(c.Audit(ctx, api.AuditQuery{Namespace: "data"})).must(t)
			var who []string
			for _, e := range page.Items {
				if e.Action == "snapshot.create" && e.Outcome == admin.AuditOK {
					who = append(who, e.Node+" "+strings.Split(e.User, ":")[0]+" "+e.From[:3])
				}
			}
			if fmt.Sprint(who) != want || fmt.Sprint(page.Unreachable) != unreachable {
				return fmt.Errorf("%v, without %v", who, page.Unreachable)
			}
			return nil
		})
	}
	awaitLog(clients[0], "[]")
	failover := f.client(token, f.hubs[2], f.hubs[1])
	f.hubs[2].stop()
	awaitLog(failover, "[hub-3]")

	// A namespace is removed and created again while a node is down, which must not bring the old one back.
	old := got(failover.Namespace(ctx, "data")).must(t)
	noError(t, failover.Wait(ctx, got(failover.RemoveNamespaceWithFiles(ctx, "data", true)).must(t), nil, nil))
	if again := got(clients[0].PutNamespace(ctx, "data")).must(t); again.ID == old.ID {
		t.Errorf("the new namespace is %+v", again)
	}
	got(clients[0].PutPortal(ctx, api.Portal{Name: "data", Namespace: "data"})).must(t)
	noError(t, clients[1].PutFile(ctx, "data", "/new", strings.NewReader("new")))
	f.start(f.hubs[2])
	for _, n := range f.hubs {
		harness.Eventually(t, "only the new namespace is left", func() error {
			dirs, _ := filepath.Glob(n.cfg.Hub.Data + "/namespaces/*")
			files, err := n.socket.List(ctx, "data", "/")
			if len(dirs) != 1 || filepath.Base(dirs[0]) != "data.1" || len(files) != 1 || files[0].Name != "new" {
				return fmt.Errorf("%v, %+v, %v", dirs, files, err)
			}
			return nil
		})
	}

	f.hubs[1].stop()
	f.hubs[2].stop()
	equal(t, "status without a quorum", got(clients[0].Status(ctx)).must(t).Node, "hub-1")
}

func TestClientReachesEveryResource(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	noError(t, os.WriteFile(key, fmt.Appendf(nil, "%064d\n", 7), 0o600))
	f, ctx := newFabric(t, 1, withAPI+fmt.Sprintf("encryption.key_file = %q\n", key)), t.Context()
	token := f.user("root", "admin", "")
	c, raw := f.client(token, f.hubs[0]), f.raw(f.hubs[0])
	wait := func(job result[api.Job], v any) {
		t.Helper()
		noError(t, c.Wait(ctx, job.must(t), v, nil))
	}

	for _, step := range []struct {
		request string
		status  int
		answer  string
	}{
		{`PUT namespaces/data`, 201, `"name":"data"`},
		{`PUT namespaces/data`, 200, `"name":"data"`},
		{`PUT namespaces/X`, 400, `"code":"invalid"`},
		{`GET namespaces/none`, 404, `"code":"not_exist"`},
		{`PATCH namespaces/data`, 405, `DELETE`},
		{`GET nothing`, 404, `openapi.json`},
		{`PUT portals/data {"namespace":"data"}`, 201, `"durable":"hub"`},
		{`PUT portals/data {"namespace":"data","clients":["10.0.0.0/8"]}`, 200, `10.0.0.0/8`},
		{`PUT portals/data {"namespace":"data","readonly":true}`, 400, `unknown field`},
		{`PUT portals/data {"namespace":"data"}{}`, 400, `one JSON object`},
		{`PUT portals/data {"namespace":"data","name":"other"}`, 400, `other`},
		{`PUT portals/data {"namespace":"` + strings.Repeat("x", 64<<10) + `"}`, 413, `65536`},
		{`PUT portals/data {"namespace":"data","protocols":[]}`, 400, `protocols is empty`},
		{`PUT spokes/west/grants/data {"uids":[]}`, 400, `uids is empty`},
		{`POST spokes/west/join-tokens {"grants":[{"namespace":"data","protocols":[]}]}`, 400, `protocols is empty`},
		{`POST keys {"buckets":[]}`, 400, `buckets is empty`},
		{`PUT users/ann {"uid":7,"portals":[]}`, 400, `portals is empty`},
		{`POST users/root/tokens {"name":"narrow","roles":[]}`, 400, `roles is empty`},
		{`DELETE portals/none`, 404, `none`},
		{`PUT portals/data/entry?path=/link&kind=symlink&modified=2020-01-01T00:00:00Z dir`, 204, ``},
		{`PUT portals/data/entry?path=/link&kind=pipe&modified=2020-01-01T00:00:00Z`, 400, `pipe`},
		{`PUT portals/data/entry?path=/link&kind=file&modified=9999-01-01T00:00:00Z`, 400, `modification time`},
		{`GET portals/data/link?path=/link`, 200, `dir`},
		{`DELETE portals/data/tree?path=/link`, 204, ``},
		{`PUT portals/data/directory?path=/dir`, 204, ``},
		{`PUT portals/data/file?path=/dir/a <html>`, 204, ``},
		{`PUT namespaces/data/snapshots/one`, 201, `"path":"/"`},
		{`PUT namespaces/data/snapshots/one`, 200, `"path":"/"`},
		{`PUT namespaces/data/snapshots/one {"path":"/dir"}`, 409, `"code":"exist"`},
		{`DELETE namespaces/data`, 409, `portal data exports it`},
		{`DELETE namespaces/data?force=yes`, 400, `true or false`},
		{`DELETE namespaces/data?force=true&prge=true`, 400, `prge`},
		{`POST namespaces/none/scrubs`, 404, `none`},
		{`POST namespaces/data/scrubs`, 202, `"kind":"scrub"`},
		{`POST users/root/tokens {"name":"test"}`, 409, `already has`},
		{`GET portals?limit=0`, 400, `1 to 1000`},
		{`GET portals?after=!`, 400, `after`},
		{`GET users?limit=1`, 200, `{"items":[{"name":"root"`},
		{`GET groups`, 200, `{"items":[]}`},
		{`GET spokes/none/status`, 404, `none`},
	} {
		status, answer, _ := raw.do(token, strings.Replace(step.request, " ", " /api/v1/", 1))
		if status != step.status || !strings.Contains(answer, step.answer) {
			t.Errorf("%.80s: got %d %s", step.request, status, answer)
		}
	}
	if _, answer, h := raw.do(token, "GET /api/v1/portals/data/file?path=/dir/a"); answer != "<html>" || h.Get("Content-Type") != "application/octet-stream" {
		t.Errorf("the file is %q, with the headers %v", answer, h)
	}

	big := bytes.Repeat([]byte("0123456789"), 100_000)
	noError(t, c.PutFile(ctx, "data", "/dir/b \xff?&", bytes.NewReader(big)))
	var read bytes.Buffer
	noError(t, c.ReadFile(ctx, "data", "/dir/b \xff?&", &read))
	equal(t, "a file comes back", bytes.Equal(read.Bytes(), big), true)
	noError(t, c.PutAccess(ctx, "data", "/dir/a", api.Access{UID: 7, GID: 8, Mode: "640"}))
	entries := got(c.Entries(ctx, "data", "/dir")).must(t)
	equal(t, "entries", fmt.Sprint(entries[0].UID, entries[0].Mode, string(entries[1].RawName)), "70640b \xff?&")
	_, first, _ := raw.do(token, "GET /api/v1/portals/data/entries?path=/dir&limit=1")
	_, second, _ := raw.do(token, "GET /api/v1/portals/data/entries?path=/dir&limit=1&after=YQ")
	if !strings.Contains(first, `"next":"YQ"`) || !strings.Contains(second, `"raw_name"`) || strings.Contains(second, `"next"`) {
		t.Errorf("pages: %s%s", first, second)
	}
	noError(t, c.PutDirectory(ctx, "data", "/doomed/below"))
	noError(t, c.RemoveTree(ctx, "data", "/doomed"))
	_, gone := c.Entries(ctx, "data", "/doomed")
	equal(t, "a removed tree", fabric.CodeOf(gone), fabric.NotExist)
	equal(t, "removing the root", fabric.CodeOf(c.RemoveTree(ctx, "data", "")), fabric.Invalid)
	equal(t, "history", slices.Contains(got(c.History(ctx, "data", "/dir/a")).must(t)[0].Snapshots, "one"), true)
	wait(got(c.Restore(ctx, "data", api.RestoreRequest{Snapshot: "one", Path: "/dir/a", To: "/back"})), nil)
	equal(t, "restored size", got(c.Entries(ctx, "data", "/back")).must(t)[0].Size, 6)
	wantCode(t, "a job that fails", c.Wait(ctx, got(c.Restore(ctx, "data", api.RestoreRequest{Snapshot: "none", Path: "/a"})).must(t), nil, nil), fabric.NotExist)
	equal(t, "snapshot", got(c.Snapshot(ctx, "data", "one")).must(t).Path, "/")
	noError(t, c.RemoveSnapshot(ctx, "data", "one"))
	got(c.PutSchedule(ctx, "data", api.Schedule{Tiers: []api.Tier{{Every: time.Hour, Keep: 2}}})).must(t)
	equal(t, "schedule", got(c.Schedule(ctx, "data")).must(t).Tiers[0].Keep, 2)
	got(c.PutQuota(ctx, "data", "dir", api.QuotaLimits{Bytes: 1 << 30})).must(t)
	equal(t, "quota", got(c.Quotas(ctx, "data")).must(t)[0].Path, "/dir")
	noError(t, c.RemoveQuota(ctx, "data", "dir"))

	var check api.CheckResult
	wait(got(c.Check(ctx, api.CheckRequest{})), &check)
	equal(t, "clean", check.Clean, true)
	scrub := got(c.Scrub(ctx, "data", api.ScrubRequest{}))
	wait(scrub, nil)
	if p := got(c.CancelJob(ctx, scrub.v.ID)).must(t).Progress; p.Done == 0 || p.Done != p.Total || p.Unit != "bytes" {
		t.Errorf("progress of a finished scrub: %+v", p)
	}
	var garbage api.Garbage
	wait(got(c.Collect(ctx, "data")), &garbage)
	equal(t, "kinds of garbage", len(got(c.Garbage(ctx, "data")).must(t).Kinds), len(garbage.Kinds))
	equal(t, "recovered", got(c.Undelete(ctx, "data", api.UndeleteRequest{})).must(t).Recovered, 0)
	equal(t, "disk usage", got(c.DiskUsage(ctx, "data", "/")).must(t).Total.Name, "/")
	equal(t, "parked files", len(got(c.ParkedFiles(ctx, "data")).must(t)), 0)
	wantCode(t, "release", got(c.Release(ctx, "data", api.ReleaseRequest{AcceptLoss: true})).err, fabric.NotExist)
	equal(t, "outcome", got(c.Outcome(ctx, "data.00000000000000000000000000000001.1.1.1.make")).must(t).Status, "forgotten")
	var backup api.Backup
	wait(got(c.CreateBackup(ctx)), &backup)
	equal(t, "backup is listed", slices.Contains(got(c.Backups(ctx)).must(t), backup), true)
	before := len(got(c.DataKeys(ctx)).must(t))
	noError(t, errors.Join(c.RotateDataKey(ctx, api.Rotation{Namespace: "data"}), c.RewrapDataKeys(ctx), c.FinalizeUpgrade(ctx), c.ConfirmRestore(ctx)))
	equal(t, "data keys", len(got(c.DataKeys(ctx)).must(t)), before+1)
	got(c.HubNodes(ctx)).must(t)
	wantCode(t, "remove a node", c.RemoveHubNode(ctx, "none"), fabric.NotExist)
	wantCode(t, "join a hub of one node", got(c.CreateHubJoinToken(ctx, api.HubJoinRequest{})).err, fabric.Unsupported)

	expires := time.Date(2200, 1, 2, 3, 4, 5, 0, time.UTC)
	generated := got(c.CreateKey(ctx, api.Key{ReadOnly: true, Prefix: "team", Expires: expires})).must(t)
	listed := got(c.Keys(ctx)).must(t)[0]
	equal(t, "limits of a key", fmt.Sprintf("%v %s %v", listed.ReadOnly, listed.Prefix, listed.Expires.Equal(expires)), "true team/ true")
	wantCode(t, "a key that expires too late", got(c.CreateKey(ctx, api.Key{Expires: expires.AddDate(900, 0, 0)})).err, fabric.Invalid)
	got(c.PutKey(ctx, api.Key{ID: "my/key", Secret: "my-secret", UID: new(uint32)})).must(t)
	noError(t, c.RemoveKey(ctx, generated.ID))
	keys := got(c.Keys(ctx)).must(t)
	equal(t, "keys", fmt.Sprintf("%d %s %q %d %d", len(keys), keys[0].ID, keys[0].Secret, *keys[0].UID, *keys[0].GID), `1 my/key "" 0 65530`)

	f.spoke("west", "data")
	west, dir := api.SpokeNode{Spoke: "west"}, api.Subtree{Portal: "data", Path: "/dir"}
	west.Node = got(c.Spoke(ctx, "west")).must(t).Nodes[0]
	equal(t, "spokes in the fabric", len(got(c.Fabric(ctx)).must(t).Spokes), 1)
	equal(t, "activity", got(c.Activity(ctx, west, admin.MinActivity)).must(t).Node, "west/"+west.Node)
	awaitWarm := func(job result[api.WarmJob]) {
		harness.Eventually(t, "the job is done", func() error {
			if j := got(c.WarmJob(ctx, west, job.must(t).ID)).must(t); j.State != admin.WarmDone {
				return fmt.Errorf("%+v", j)
			}
			return nil
		})
	}
	awaitWarm(got(c.Warm(ctx, west, api.WarmRequest{Subtree: dir})))
	got(c.CancelWarm(ctx, west, 1)).must(t)
	awaitWarm(got(c.ResumeWarm(ctx, west, 1)))
	awaitWarm(got(c.PutPin(ctx, west, dir)))
	equal(t, "pins among jobs", fmt.Sprint(len(got(c.Pins(ctx, west)).must(t)), len(got(c.WarmJobs(ctx, west)).must(t))), "1 2")
	equal(t, "explained size", got(c.Explain(ctx, west, api.Subtree{Portal: "data", Path: "/dir/a"})).must(t).Size, 6)
	noError(t, c.RemovePins(ctx, west, dir))
	equal(t, "evicted files", got(c.Evict(ctx, west, dir)).must(t).Files, 2)
	equal(t, "drained bytes of a node without peers", got(c.Drain(ctx, west)).must(t).Bytes, 0)
	equal(t, "NFS clients", len(got(c.NFSClients(ctx, west)).must(t)), 0)
	noError(t, c.EndNFSClients(ctx, west, admin.NFSClientID{Address: "192.0.2.1"}))
	equal(t, "prefetch report", got(c.PrefetchReports(ctx, west)).must(t)[0].Namespace, "data")
	trace, w := io.Pipe()
	go func() { w.CloseWithError(c.Trace(ctx, west, "data", 0, w)) }()
	equal(t, "a trace that is still running", got(bufio.NewReader(trace).ReadString('\n')).must(t), "# lead=0\n")
	trace.Close()
	equal(t, "planned files", got(c.SubmitPlan(ctx, west, strings.NewReader(`{"job":"j","files":["dir/a"]}`))).must(t).Files, 1)
	equal(t, "grant", got(c.PutGrant(ctx, "east", api.Grant{Namespace: "data", UIDs: []api.IDRange{{First: 1, Last: 2}}})).must(t).UIDs[0].Last, 2)
	got(c.CreateJoinToken(ctx, "east", api.JoinRequest{})).must(t)
	wantCode(t, "a spoke that is not connected", got(c.SpokeStatus(ctx, api.SpokeNode{Spoke: "east"})).err, fabric.Unavailable)
	noError(t, errors.Join(c.RemoveGrant(ctx, "east", "data"), c.RevokeSpoke(ctx, "west")))
	equal(t, "revoked", got(c.Spokes(ctx)).must(t)[1].Revoked, true)
	wantCode(t, "a revoked spoke", got(c.SpokeStatus(ctx, west)).err, fabric.NotExist)

	noError(t, c.RemovePortal(ctx, got(c.Portal(ctx, "data")).must(t).Name))
	equal(t, "portals", len(got(c.Portals(ctx)).must(t)), 0)
	wantCode(t, "an empty name", c.RemoveSnapshot(ctx, "data", ".."), fabric.NotExist)
}

func TestRemovingANamespace(t *testing.T) {
	testenv.Long(t)
	f, ctx := newFabric(t, 1, ""), t.Context()
	hub := f.hubs[0].socket
	f.namespace("data")
	f.namespace("kept")
	west, away := f.spoke("west", "data", "kept"), f.spoke("away", "data")
	noError(t, west.socket.Write(ctx, "data", "/old", bytes.NewReader(make([]byte, 1<<20))))
	noError(t, west.socket.Write(ctx, "kept", "/old", bytes.NewReader(make([]byte, 1<<20))))
	mounts := []fabric.FS{got(west.rootOf(t.Context(), "data")).must(t), got(f.hubs[0].rootOf(t.Context(), "data")).must(t)}
	away.stop()
	left := filepath.Join(away.cfg.Spoke.Data, "namespaces/data/journal/left-behind")
	noError(t, os.WriteFile(left, nil, 0o600))
	f.user("alice", "admin:data viewer:kept", "admin:data")

	wantCode(t, "with a portal", got(hub.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: "data"})).err, fabric.NotEmpty)
	removed := got(hub.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: "data", Force: true, Purge: true})).must(t)
	packs := func(prefix string) int { return len(got(filepath.Glob(f.dir + "/bucket/" + prefix + "*/*")).must(t)) }
	if removed.Objects == 0 || packs(removed.Prefix) > 0 {
		t.Errorf("%+v, and %d objects are left", removed, packs(removed.Prefix))
	}
	wantCode(t, "twice", got(hub.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: "data"})).err, fabric.NotExist)
	equal(t, "roles", fmt.Sprint(got(hub.Users(ctx)).must(t)[0].Roles), "[viewer:kept]")
	equal(t, "tokens for only that namespace", len(got(hub.APITokens(ctx, "")).must(t)), 0)
	harness.Eventually(t, "the spoke drops the namespace", func() error {
		if s := got(west.socket.Status(ctx)).must(t); len(s.Namespaces) != 1 || len(s.Portals) != 1 {
			return fmt.Errorf("%+v", s)
		}
		return nil
	})
	for _, mount := range mounts {
		if fsutil.ReplaceFile(ctx, mount, "/late", strings.NewReader("x")) == nil {
			t.Error("a mount of the removed namespace took a write")
		}
		harness.Eventually(t, "reads fail once the lease is over", func() error {
			if fsutil.ReadFile(ctx, mount, "/old", io.Discard) == nil {
				return errors.New("it still reads")
			}
			return nil
		})
	}

	f.namespace("data")
	for _, spoke := range []string{"west", "away"} {
		g := admin.Grant{Spoke: spoke}
		g.Grant.Namespace = "data"
		noError(t, hub.SetGrant(ctx, g))
	}
	f.start(away)
	if _, err := os.Stat(left); err == nil {
		t.Error("a spoke that was away kept the old namespace's journal")
	}
	noError(t, hub.At("west").Write(ctx, "data", "/new", strings.NewReader("new")))
	equal(t, "files in the new namespace", len(got(away.socket.List(ctx, "data", "/")).must(t)), 1)
	equal(t, "problems", len(got(hub.Fsck(ctx, admin.Fsck{})).must(t)), 0)

	kept := got(hub.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: "kept", Force: true, WithFiles: true})).must(t)
	if kept.Purged || kept.Objects == 0 || packs(kept.Prefix) != kept.Objects {
		t.Errorf("%+v, and %d objects are left", kept, packs(kept.Prefix))
	}
}
