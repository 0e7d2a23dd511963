package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func awaitSite(t *testing.T, c *api.Client, namespace, state string) (site admin.ResidencySite) {
	t.Helper()
	harness.Eventually(t, "the site is "+state, func() error {
		r, err := c.Residency(t.Context(), namespace)
		if err != nil || len(r.Sites) == 0 || r.Sites[0].State != state {
			return fmt.Errorf("%+v, %v", r, err)
		}
		site = r.Sites[0]
		return nil
	})
	return site
}

// The admin of a namespace sets its rule through REST at one hub node, and the other nodes enforce and report it.
func TestResidencyThroughTheAPI(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("starts three hub nodes")
	}
	f, ctx := newFabric(t, 3, withAPI), t.Context()
	f.namespace("aaa")
	f.namespace("bbb")
	west := f.spoke("west", "aaa", "bbb")
	root, owner := f.client(f.user("root", "admin", ""), f.hubs[0]), f.client(f.user("owner", "admin:aaa", ""), f.hubs[2])
	for _, portal := range []string{"aaa", "bbb"} {
		noError(t, west.socket.Write(ctx, portal, "/file", strings.NewReader("text")))
		_, err := west.socket.Warm(ctx, admin.WarmRequest{Portal: portal, Path: "/file", Pin: true})
		noError(t, err)
	}
	if _, err := owner.PutLabels(ctx, "west", api.Labels{Country: "de"}, false); !errors.Is(err, fabric.Denied) {
		t.Errorf("the admin of a namespace sets labels: %v", err)
	}
	got(root.PutLabels(ctx, "west", api.Labels{Country: "us"}, false)).must(t)
	if _, err := owner.PutResidency(ctx, "aaa", api.ResidencyRule{}, false); !errors.Is(err, fabric.Invalid) {
		t.Errorf("an empty rule: %v", err)
	}
	rule := api.ResidencyRule{Deny: api.LabelValues{Country: []string{"us"}}}
	for _, dryRun := range []bool{true, false} {
		awaitSite(t, owner, "aaa", admin.ResidencyAllowed)
		e := got(owner.PutResidency(ctx, "aaa", rule, dryRun)).must(t)
		if e.Applied == dryRun || len(e.Barred) != 1 || e.Barred[0].Reason != "country us is denied" || len(e.Warnings) > 0 {
			t.Errorf("dry run %v: %+v", dryRun, e)
		}
	}
	awaitSite(t, root, "aaa", admin.ResidencyPurged)
	if s := got(root.Spoke(ctx, "west")).must(t); s.Labels.Country != "us" || fmt.Sprint(s.Barred) != "[aaa]" {
		t.Errorf("%+v", s)
	}
	if jobs := got(west.socket.WarmJobs(ctx)).must(t); len(jobs) != 1 || jobs[0].Portal != "bbb" {
		t.Errorf("the pins that are left: %+v", jobs)
	}
	noError(t, west.socket.Read(ctx, "bbb", "/file", new(bytes.Buffer)))

	noError(t, owner.RemoveResidency(ctx, "aaa"))
	harness.Eventually(t, "the spoke serves again", func() error { return west.socket.Read(ctx, "aaa", "/file", new(bytes.Buffer)) })
	if err := owner.DiscardWrites(ctx, "aaa", "west"); !errors.Is(err, fabric.Precondition) {
		t.Errorf("a discard at a spoke that is allowed: %v", err)
	}
	west.stop()
	got(root.PutLabels(ctx, "west", api.Labels{}, false)).must(t)
	got(owner.PutResidency(ctx, "aaa", rule, false)).must(t)
	node := api.SpokeNode{Spoke: "west", Node: awaitSite(t, owner, "aaa", admin.ResidencyPurging).Nodes[0].Node}
	noError(t, owner.WriteOff(ctx, "aaa", node))
	awaitSite(t, owner, "aaa", admin.ResidencyWrittenOff)
	noError(t, root.RevokeNode(ctx, node))
	if all := got(root.SpokeNodes(ctx)).must(t); len(all) != 1 || all[0].Revoked.IsZero() {
		t.Errorf("%+v", all)
	}
}

// A node that has attached a hub obeys that hub's rules, and only for that hub's data. Its disk is under its own hub's key.
func TestResidencyOfAnAttachedHub(t *testing.T) {
	testenv.Long(t)
	own, ctx := newFabric(t, 1, ""), t.Context()
	other := &testFabric{t: t, dir: own.dir}
	other.hubs = []*fabricNode{other.configure(fmt.Sprintf("[hub]\ndata = '%s/other'\nlisten = %q\n%s", own.dir, own.addr(), withAPI))}
	other.start(other.hubs[0])
	own.namespace("data")
	other.namespace("data")
	west := own.spoke("west", "data")
	token := got(other.hubs[0].socket.Token(ctx, admin.Join{Spoke: "guest", TTL: time.Hour, Uses: 1, Grants: []system.Grant{{Namespace: "data"}}})).must(t)
	got(west.socket.AttachHub(ctx, admin.Attach{Name: "eu", Token: token})).must(t)
	west.stop()
	west.cfg.Spoke.Encrypt = new(true)
	own.start(west)
	noError(t, west.spoke.AwaitHubs(ctx))
	for _, portal := range []string{"data", "eu-data"} {
		noError(t, west.socket.Write(ctx, portal, "/file", strings.NewReader(strings.Repeat(portal, 10_000))))
		got(west.socket.Warm(ctx, admin.WarmRequest{Portal: portal, Path: "/file", Pin: true})).must(t)
	}
	data := west.cfg.Spoke.Data
	if owner := got(os.ReadFile(filepath.Join(data, "hubs/eu/namespaces/data/journal/OWNER"))).must(t); !bytes.HasPrefix(owner, []byte("SKFSENC")) {
		t.Errorf("the attached hub's journal is in the clear: %q", owner)
	}

	c := other.client(other.user("root", "admin", ""), other.hubs[0])
	got(c.PutResidency(ctx, "data", api.ResidencyRule{HubOnly: true}, false)).must(t)
	awaitSite(t, c, "data", admin.ResidencyPurged)
	for dir, stays := range map[string]bool{"namespaces/data/cache": true, "namespaces/eu.data": false, "hubs/eu/namespaces/data": false} {
		if _, err := os.Stat(filepath.Join(data, dir)); (err == nil) != stays {
			t.Errorf("%s: %v", dir, err)
		}
	}
	if jobs := got(west.socket.WarmJobs(ctx)).must(t); len(jobs) != 1 || jobs[0].Portal != "data" {
		t.Errorf("the pins that are left: %+v", jobs)
	}
}
