package hubnode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/folder"
)

func init() { hubbucket.WatchEvery, hubbucket.AnswerTime = 200*time.Millisecond, 100*time.Millisecond }

// startSingle starts a hub of one node with the namespace and portal "main".
func startSingle(t *testing.T) *testNode {
	dir := testenv.SocketDir(t)
	cfg, err := config.Parse("test", fmt.Appendf(nil, "[hub]\ndata = %q\nlisten = %q\nlease = \"5s\"\n[hub.bucket]\npath = %q\n", dir+"/hub", freePort(t), dir+"/bucket"))
	must(t, err)
	n := &testNode{cfg: cfg}
	n.start(t)
	t.Cleanup(n.stop)
	must(t, n.CreateNamespace(t.Context(), "main"))
	must(t, n.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	return n
}

func (n *testNode) admit(t *testing.T, spoke, namespace string) string {
	token, err := n.Token(t.Context(), admin.Join{Spoke: spoke, Grants: []system.Grant{{Namespace: namespace}}, TTL: time.Hour, Uses: 1})
	must(t, err)
	return token
}

func TestAHubRefusesABucketThatItHasNotUsed(t *testing.T) {
	t.Parallel()
	cfg := hubOn(t, "path = %q", t.TempDir())
	o := operate(t, cfg)
	must(t, os.Remove(filepath.Join(cfg.Bucket.Path, "OWNER")))
	if err := o.hub.bucket.stored.Delete(t.Context(), "any"); !errors.Is(err, storage.ErrDenied) {
		t.Errorf("a delete without ownership: %v", err)
	}
	o.stop()
	cfg.Bucket.Path = t.TempDir()
	_, err := Open(t.Context(), cfg, Deps{Host: thisMachine})
	if written, _ := os.ReadDir(cfg.Bucket.Path); !errors.Is(err, storage.ErrDenied) || len(written) > 0 {
		t.Errorf("got %v, and %d objects", err, len(written))
	}
}

// overwriting is a store that ignores If-None-Match.
type overwriting struct{ *folder.Bucket }

func (overwriting) Put(context.Context, string, []byte) error { return nil }
func (overwriting) Delete(context.Context, string) error      { return nil }

func TestAStoreMustHonourConditionalWrites(t *testing.T) {
	t.Parallel()
	if err := hubbucket.CheckConditionalWrites(t.Context(), overwriting{}); !errors.Is(err, hubbucket.ErrOverwrites) {
		t.Errorf("got %v", err)
	}
}

func TestANodeWithAnotherBucketCannotJoin(t *testing.T) {
	dir := t.TempDir()
	first := startNode(t, dir, 1, "")
	token, err := first.HubToken(t.Context(), time.Hour)
	must(t, err)
	cfg, copied := *first.cfg.Hub, t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS(cfg.Bucket.Path)))
	for _, cfg.Bucket.Path = range []string{t.TempDir(), copied} {
		cfg.Name, cfg.Data = "hub-2", t.TempDir()
		if err := Join(t.Context(), cfg, token, thisMachine); !errors.Is(err, hubbucket.ErrOtherBucket) {
			t.Errorf("got %v", err)
		}
	}
	startNode(t, dir, 2, token) // the token is still good
}

func TestRestoreBesideALiveHub(t *testing.T) {
	o := operate(t, hubOn(t, "path = %q", t.TempDir()))
	live := o.hub.cfg
	synced(t, o.cold(), "file", noise(1, 100_000))
	_, err := o.admin.Backup(t.Context())
	must(t, err)
	apartFromLog := func() map[string][]byte { // which the live hub goes on writing
		all := o.objects("")
		maps.DeleteFunc(all, func(key string, _ []byte) bool { return strings.HasPrefix(key, "backup/log/") })
		return all
	}
	drill, before := hubOn(t, "path = %q", live.Bucket.Path), apartFromLog()
	if _, found, err := VerifyBackup(t.Context(), drill, "", thisMachine); err != nil || len(found) > 0 || !maps.EqualFunc(before, apartFromLog(), slices.Equal) {
		t.Errorf("verifying found %v, %v, or changed the bucket", found, err)
	}
	usual := hubbucket.AnswerTime
	hubbucket.AnswerTime = time.Hour // the answer ends the wait
	_, err = Restore(t.Context(), drill, "", thisMachine)
	if hubbucket.AnswerTime = usual; !errors.Is(err, storage.ErrDenied) {
		t.Fatalf("restore beside a live hub: %v", err)
	}
	for key := range o.objects("main-") {
		must(t, o.hub.bucket.stored.Delete(t.Context(), key))
	}
	if _, found, err := VerifyBackup(t.Context(), drill, "", thisMachine); err != nil || len(found) == 0 {
		t.Errorf("missing packs were not found: %v", err)
	}
	o.stop()
	_, err = Restore(t.Context(), drill, "", thisMachine)
	must(t, err)
	if _, err := Open(t.Context(), live, Deps{Host: thisMachine}); !errors.Is(err, storage.ErrDenied) {
		t.Errorf("the old hub starts after the restore: %v", err)
	}
}

// The only backup is that of a clean stop. What is revoked after it stays revoked.
func TestRestoreAfterACleanStopKeepsRevocations(t *testing.T) {
	t.Parallel()
	n, ctx := startSingle(t), t.Context()
	synced(t, n.root(t), "file", noise(1, 100_000))
	n.admit(t, "west", "main")
	must(t, n.SetKey(ctx, system.Key{Access: "SPOKEACCESSKEY0001", Secret: strings.Repeat("s", 40)}))
	n.stop()
	names, err := Backups(ctx, *n.cfg.Hub, thisMachine)
	if err != nil || len(names) == 0 {
		t.Fatalf("no backup after a stop: %v", err)
	}
	n.start(t)
	must(t, n.Revoke(ctx, "west"))
	must(t, n.RemoveKey(ctx, "SPOKEACCESSKEY0001"))
	n.stop()
	must(t, os.RemoveAll(n.cfg.Hub.Data))
	_, err = Restore(ctx, *n.cfg.Hub, names[len(names)-1], thisMachine)
	must(t, err)
	n.start(t)
	has(t, n.root(t), "file", noise(1, 100_000))
	spokes, _ := n.Spokes(ctx)
	keys, _ := n.Keys(ctx)
	if status := n.status(); len(spokes) != 1 || !spokes[0].Revoked || len(keys) > 0 || !status.Namespaces[0].Unconfirmed {
		t.Errorf("spokes %+v, keys %+v, status %+v", spokes, keys, status.Namespaces)
	}
}

func TestATokenKeepsOtherGrants(t *testing.T) {
	t.Parallel()
	n := startSingle(t)
	must(t, n.CreateNamespace(t.Context(), "two"))
	n.admit(t, "west", "main")
	n.admit(t, "west", "two")
	if spokes, _ := n.Spokes(t.Context()); len(spokes[0].Grants) != 2 {
		t.Errorf("a token left the grants %+v", spokes[0].Grants)
	}
}
