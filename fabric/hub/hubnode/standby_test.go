package hubnode

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/shipping"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/mem"
)

func init() {
	shipping.ShipEvery = 50 * time.Millisecond
	shipping.TidyEvery = 500 * time.Millisecond
	shipping.FenceEvery = 100 * time.Millisecond
	replica.FollowEvery = 200 * time.Millisecond
}

// farLink is the way from a hub to its standby's bucket.
type farLink struct {
	blocked atomic.Pointer[string] // requests fail for the keys that contain it
}

func (l *farLink) block(part string) { l.blocked.Store(&part) }

func (l *farLink) check(key string) error {
	if part := l.blocked.Load(); part != nil && strings.Contains(key, *part) {
		return storage.ErrUnavailable
	}
	return nil
}

type farBucket struct {
	storage.Bucket
	*farLink
}

func (b farBucket) Put(ctx context.Context, key string, body []byte) error {
	if err := b.check(key); err != nil {
		return err
	}
	return b.Bucket.Put(ctx, key, body)
}

func (b farBucket) Size(ctx context.Context, key string) (int64, error) {
	if err := b.check(key); err != nil {
		return 0, err
	}
	return b.Bucket.Size(ctx, key)
}

func (b farBucket) List(ctx context.Context, prefix, after string) iter.Seq2[storage.Object, error] {
	if err := b.check(prefix); err != nil {
		return func(yield func(storage.Object, error) bool) { yield(storage.Object{}, err) }
	}
	return b.Bucket.List(ctx, prefix, after)
}

// region is a hub node whose standby is in another region.
type region struct {
	*testNode
	link farLink
}

// twoRegions returns nodes that name each other as the standby, and do not run. more follows [hub.standby].
func twoRegions(t *testing.T, more string) (east, west *region) {
	dir := t.TempDir()
	addrs := map[string]string{"east": freePort(t), "west": freePort(t)}
	node := func(own, other string) *region {
		cfg, err := config.Parse("test", fmt.Appendf(nil,
			"[hub]\ndata = %q\nlisten = %q\nlease = \"5s\"\nbucket.path = %q\n[hub.standby]\naddress = %q\nbucket.path = %q\n%s",
			filepath.Join(dir, own), addrs[own], filepath.Join(dir, own+"-bucket"), addrs[other], filepath.Join(dir, other+"-bucket"), more))
		must(t, err)
		cfg.Hub.RecoveryKeyFile = filepath.Join(dir, "hub.recovery-key") // as if the operator had copied it
		r := &region{testNode: &testNode{cfg: cfg}}
		r.wrapFar = func(b storage.Bucket) storage.Bucket { return farBucket{b, &r.link} }
		t.Cleanup(r.stop)
		return r
	}
	return node("east", "west"), node("west", "east")
}

func (n *testNode) startWithMain(t *testing.T) {
	n.start(t)
	must(t, n.CreateNamespace(t.Context(), "main"))
	must(t, n.SetPortal(t.Context(), system.Portal{Name: "main", Namespace: "main", Path: "/"}))
}

// addNodes joins all nodes before it starts any. On a busy machine, a hub of two may have no leader for as long as a join waits.
func (r *region) addNodes(t *testing.T, names ...string) (nodes []*testNode) {
	for _, name := range names {
		cfg := *r.cfg.Hub
		cfg.Name = name
		cfg.Data += "-" + name
		cfg.Listen = freePort(t)
		cfg.Cluster = freePort(t)
		token, err := r.HubToken(t.Context(), time.Minute)
		must(t, errors.Join(err, Join(t.Context(), cfg, token, thisMachine)))
		nodes = append(nodes, &testNode{cfg: config.Config{Hub: &cfg}, wrapFar: r.wrapFar})
	}
	for _, n := range nodes {
		n.start(t)
		t.Cleanup(n.stop)
	}
	return nodes
}

// follow runs a standby. The function that it returns waits for its end.
func (r *region) follow(t *testing.T) (promoted func() error) {
	s, err := OpenStandby(*r.cfg.Hub, thisMachine)
	must(t, err)
	ended := make(chan error, 1)
	go func() { ended <- errors.Join(s.Run(t.Context()), s.Close()) }()
	promoted = sync.OnceValue(func() error { return <-ended })
	t.Cleanup(func() { promoted() })
	return promoted
}

// awaitShipped waits until the nodes have shipped so many groups as they are now, or left them out.
func awaitShipped(t *testing.T, groups int, nodes ...*testNode) {
	t.Helper()
	now := time.Now()
	eventually(t, "everything is shipped", func() bool {
		shipped := 0
		for _, n := range nodes {
			for _, s := range n.hub.shipping.Shipments() {
				if at, _ := s.AsOf(); at.After(now) || s.Barred != "" {
					shipped++
				}
			}
		}
		return shipped == groups
	})
}

// plan waits until the standby reports so many groups.
func (r *region) plan(t *testing.T, groups int) (p *Promotion) {
	t.Helper()
	eventually(t, "the standby has caught up", func() bool {
		var err error
		p, err = PlanPromotion(t.Context(), *r.cfg.Hub, thisMachine)
		return err == nil && len(p.Groups) == groups &&
			!slices.ContainsFunc(p.Groups, func(g StandbyGroup) bool { return strings.Contains(g.Missing, "first copy") })
	})
	return p
}

// takeOver promotes a new standby without the hub's help, and starts it.
func (r *region) takeOver(t *testing.T, groups int) {
	t.Helper()
	promoted := r.follow(t)
	must(t, r.plan(t, groups).Run(t.Context(), false))
	must(t, promoted())
	r.start(t)
}

// switchFrom makes a planned switch, in which the hub's nodes stop as their processes would.
func (r *region) switchFrom(t *testing.T, nodes ...*testNode) {
	t.Helper()
	promoted := r.follow(t)
	p := r.plan(t, 2)
	var stopped sync.WaitGroup
	for _, n := range nodes {
		stopped.Go(func() {
			if err := <-n.hub.Failed(); !errors.Is(err, ErrHandover) {
				t.Errorf("the node has ended with %v", err)
			}
			n.stop()
		})
	}
	must(t, p.Run(t.Context(), true))
	must(t, promoted())
	stopped.Wait()
	if slices.ContainsFunc(p.Groups, func(g StandbyGroup) bool { return !g.Complete }) {
		t.Errorf("not all was handed over: %+v", p.Groups)
	}
	r.start(t)
}

func (n *testNode) clean(t *testing.T) {
	t.Helper()
	if found, err := n.Fsck(t.Context(), admin.Fsck{}); err != nil || len(found) > 0 {
		t.Errorf("fsck: %v, %v", found, err)
	}
}

func overwrite(t *testing.T, fs fabric.FS, ino fabric.Ino, text string) {
	t.Helper()
	f, err := fs.Open(t.Context(), ino, fabric.OpenWrite)
	must(t, err)
	_, _, err = f.WriteAt(t.Context(), []byte(text), 0)
	must(t, errors.Join(err, f.Sync(t.Context()), f.Close(t.Context())))
}

func lacks(t *testing.T, fs fabric.FS, name string) bool {
	_, err := fs.Lookup(t.Context(), fs.Root(), name)
	return errors.Is(err, fabric.NotExist)
}

// A writer with an open file and a lock notices nothing of either switch.
func TestPlannedSwitchAndBack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ctx := t.Context()
	east, west := twoRegions(t, "")
	east.startWithMain(t)
	spoke := east.west(t)
	spoke.start(t)
	fs := spoke.root(t)
	ino := synced(t, fs, "log", nil)
	file, err := fs.Open(ctx, ino, fabric.OpenWrite)
	must(t, err)
	lock := fabric.Lock{Kind: fabric.LockFlock, Exclusive: true, Owner: 1, File: file}
	must(t, fs.Lock(ctx, ino, lock))
	var written []byte
	var stop atomic.Bool
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop.Store(true)
	writer.Go(func() {
		for i := uint64(0); !stop.Load() && retry.Sleep(ctx, 50*time.Millisecond); i++ {
			_, _, err := file.WriteAt(ctx, noise(i, 20_000), int64(len(written)))
			if err = errors.Join(err, file.Sync(ctx)); err != nil {
				t.Errorf("write %d: %v", i, err)
				return
			}
			written = append(written, noise(i, 20_000)...)
		}
	})
	home := east.root(t)
	synced(t, home, "repaired", noise(1000, 100_000))
	awaitShipped(t, 2, east.testNode)
	packs, _ := filepath.Glob(west.cfg.Hub.Bucket.Path + "/main-*/??/0*")
	must(t, os.Remove(packs[0]))
	write(t, home, home.Root(), "from east", noise(1, 100_000))

	west.switchFrom(t, east.testNode)
	_, err = os.Stat(packs[0])
	must(t, err)
	synced(t, fs, "to west", noise(2, 100_000))
	east.refused(t, "has replaced this hub")
	east.returnOldHub(t) // it has nothing to park, and must come to say so
	east.adjust = nil
	if _, err := OpenStandby(*east.cfg.Hub, thisMachine); err == nil {
		t.Fatal("the old hub's directory was taken for a standby's")
	}
	must(t, os.RemoveAll(east.cfg.Hub.Data))
	east.switchFrom(t, west.testNode)

	stop.Store(true)
	writer.Wait()
	home = east.root(t)
	has(t, home, "log", written)
	has(t, home, "from east", noise(1, 100_000))
	has(t, home, "to west", noise(2, 100_000))
	if lock.File = nil; !errors.Is(home.TryLock(ctx, ino, lock), fabric.Locked) {
		t.Error("the lock was lost")
	}
	must(t, file.Close(ctx))
	if east.clean(t); east.status().Namespaces[0].Unconfirmed {
		t.Error("the switch was taken for a rollback")
	}
	_, err = east.Backup(ctx)
	if left, _ := filepath.Glob(east.cfg.Hub.Bucket.Path + "/backup/standby/*/*/log/*"); err != nil || len(left) > 0 {
		t.Errorf("after the new hub's backup, its bucket has %d segments: %v", len(left), err)
	}
}

// The streams go on after a change of leader, two nodes of three hand over, and the new hub takes further nodes.
func TestPlannedSwitchOfAHubOfThree(t *testing.T) {
	testenv.Long(t)
	east, west := twoRegions(t, "")
	east.cfg.Hub.Cluster = freePort(t)
	west.cfg.Hub.Cluster = freePort(t)
	east.startWithMain(t)
	nodes := append([]*testNode{east.testNode}, east.addNodes(t, "hub-2", "hub-3")...)
	voteThree(t, nodes)
	spoke := east.west(t)
	spoke.start(t)
	synced(t, spoke.root(t), "first", noise(1, 100_000))
	awaitShipped(t, 2, nodes...)
	for i, n := range nodes { // at least one leads nothing
		must(t, n.SetKey(t.Context(), system.Key{Access: "LEAKEDKEY", Secret: "Zq7LmT2xWv9RbK4nYc8HdJ3sPf6G"}))
		if must(t, n.RemoveKey(t.Context(), "LEAKEDKEY")); west.objects(t, "backup/revoked/") != i+1 {
			t.Errorf("a revocation at node %d has not gone ahead of the stream", i+1)
		}
	}
	east.stop()
	synced(t, spoke.root(t), "second", noise(2, 100_000))

	west.switchFrom(t, nodes[1:]...)
	east.refused(t, "has replaced this hub")
	synced(t, spoke.root(t), "third", noise(3, 100_000))
	later := west.addNodes(t, "hub-2")[0]
	for i, name := range []string{"first", "second", "third"} {
		has(t, later.root(t), name, noise(uint64(i+1), 100_000))
	}
	if later.clean(t); later.hub.Replaced() {
		t.Error("the new node takes its own hub's promotion for a successor's")
	}
	spoke.stop()
}

func TestTakeoverFromALostRegion(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ctx := t.Context()
	master := filepath.Join(t.TempDir(), "master")
	must(t, os.WriteFile(master, []byte(strings.Repeat("1", 64)), 0o600))
	east, west := twoRegions(t, fmt.Sprintf("[hub.encryption]\nkey_file = %q", master))
	east.start(t)
	must(t, east.SetTenant(ctx, admin.Tenant{Name: "acme"}))
	must(t, east.CreateNamespaceWith(ctx, admin.NewNamespace{Name: "main", Tenant: "acme"}))
	must(t, east.SetPortal(ctx, system.Portal{Name: "main", Namespace: "main", Path: "/"}))
	must(t, east.SetKey(ctx, system.Key{Access: "LEAKEDKEY", Secret: "Zq7LmT2xWv9RbK4nYc8HdJ3sPf6G"}))
	spoke := east.west(t)
	spoke.start(t)
	fs := spoke.root(t)
	portal, _ := spoke.spoke.Site.Portal("main")
	synced(t, fs, "inline", []byte("a secret of acme"))
	edited := synced(t, fs, "edited", []byte("shipped"))
	synced(t, fs, "old key", noise(1, 100_000))
	must(t, east.Rotate(ctx, admin.Rotation{Tenant: "acme"}))
	dir := portal.Handle(makeDir(t, fs, fs.Root(), "dir"))
	file := portal.Handle(synced(t, fs, "new key", noise(2, 100_000)))
	awaitShipped(t, 2, east.testNode)

	east.link.block("/log/")
	lostDir := portal.Handle(makeDir(t, fs, fs.Root(), "lost dir"))
	overwrite(t, fs, edited, "not shipped, and lost")
	synced(t, fs, "lost", noise(3, 100_000))
	must(t, east.RemoveKey(ctx, "LEAKEDKEY"))
	eventually(t, "the status has the failure", func() bool { return east.status().Standby.Error != "" })
	east.link.block("")
	west.link.block("")
	east.stop()
	west.takeOver(t, 2)

	eventually(t, "the spoke forgets the lost history", func() bool { return lacks(t, fs, "lost") })
	makeDir(t, fs, fs.Root(), "lost dir")
	has(t, fs, "edited", []byte("shipped"))
	overwrite(t, fs, edited, "S")
	has(t, west.root(t), "edited", []byte("Shipped"))
	synced(t, fs, "later", noise(4, 100_000))
	has(t, west.root(t), "inline", []byte("a secret of acme"))
	has(t, west.root(t), "old key", noise(1, 100_000))
	has(t, west.root(t), "new key", noise(2, 100_000))
	for handle, want := range map[fabric.Handle]fabric.Code{dir: fabric.OK, file: fabric.Stale, lostDir: fabric.Stale} {
		if _, err := portal.Resolve(handle[:]); fabric.CodeOf(err) != want {
			t.Errorf("a handle of the old history: got %v, want %v", err, want)
		}
	}
	if keys, err := west.Keys(ctx); len(keys) > 0 || err != nil {
		t.Errorf("the removed key is back: %v, %v", keys, err)
	}
	west.clean(t)
	must(t, filepath.WalkDir(west.cfg.Hub.Bucket.Path, func(path string, _ os.DirEntry, _ error) error {
		if p, _ := os.ReadFile(path); strings.Contains(string(p), "a secret of acme") || strings.Contains(string(p), "Zq7LmT2x") {
			t.Errorf("%s is not encrypted", path)
		}
		return nil
	}))

	// Only a restarted spoke can tell the old hub, since the regions are still cut off from each other.
	must(t, spoke.refresh(ctx))
	spoke.stop()
	west.stop()
	east.start(t)
	forger := dialAs(t, spoke, east.testNode)
	forger.RememberProof("0000000000000001-" + strings.Repeat("0", 32))
	if _, err := forger.Site(ctx); err != nil {
		t.Fatalf("a false proof has stopped the hub: %v", err)
	}
	started := make(chan error)
	go func() { started <- spoke.open(ctx) }()
	if err := <-east.hub.Failed(); !errors.Is(err, replica.ErrReplaced) {
		t.Errorf("the old hub has ended with %v", err)
	}
	west.start(t)
	must(t, <-started)
	has(t, spoke.root(t), "later", noise(4, 100_000))
	east.stop()
	east.refused(t, "has replaced this hub")
}

// With stop_after, a hub that is cut off together with a spoke has stopped serving before the standby begins.
func TestStopAfter(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := twoRegions(t, "")
	east.cfg.Hub.Standby.StopAfter.Duration = 2 * time.Second
	west.cfg.Hub.Standby.StopAfter.Duration = 2 * time.Second // it must serve although it never reaches east
	east.startWithMain(t)
	awaitShipped(t, 2, east.testNode)
	spoke := east.west(t)
	spoke.start(t)
	fs := spoke.root(t)
	east.link.block("")
	eventually(t, "the hub pauses", func() bool { return east.status().Standby.Paused })
	east.link.blocked.Store(nil)
	synced(t, fs, "after a pause", noise(1, 100_000))
	awaitShipped(t, 2, east.testNode)

	east.link.block("")
	west.link.block("")
	west.takeOver(t, 2)
	if !east.status().Standby.Paused {
		t.Error("both hubs serve")
	}
	synced(t, west.root(t), "new", noise(2, 100_000))
	has(t, fs, "new", noise(2, 100_000))
	has(t, fs, "after a pause", noise(1, 100_000))
	east.link.blocked.Store(nil)
	if err := <-east.hub.Failed(); !errors.Is(err, replica.ErrReplaced) {
		t.Errorf("the old hub has ended with %v", err)
	}
}

func (r *region) objects(t *testing.T, part string) (n int) {
	b, err := thisMachine.OpenBucket(t.Context(), r.cfg.Hub.Bucket)
	must(t, err)
	for o, err := range b.List(t.Context(), "", "") {
		if must(t, err); strings.Contains(o.Key, part) && !strings.HasPrefix(o.Key, "backup/log/") {
			n++
		}
	}
	return n
}

func TestBarredAndRemovedNamespacesLeaveTheStandby(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ctx := t.Context()
	east, west := twoRegions(t, `country = "US"`)
	east.startWithMain(t)
	must(t, east.CreateNamespace(ctx, "scratch"))
	east.hub.sources.Use("b", &mem.Source{})
	must(t, east.Import(ctx, admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: "b"}}))
	synced(t, east.root(t), "file", noise(1, 100_000))
	promoted := west.follow(t)
	west.plan(t, 3)
	bar := func() {
		east.allowOnly(t, "de")
		eventually(t, "only the stream's name and the reason are left", func() bool {
			_, err := os.Stat(filepath.Join(west.cfg.Hub.Data, "namespaces/main/state"))
			return west.objects(t, "main-") == 2 && err != nil
		})
	}
	effect, err := east.SetResidency(ctx, admin.ResidencySetting{Namespace: "main", Rule: system.ResidencyRule{HubOnly: true}, DryRun: true})
	if !strings.Contains(fmt.Sprint(effect.Warnings), "keeps main from the standby") {
		t.Errorf("the rule's effect is %+v: %v", effect, err)
	}
	bar()
	_, err = east.RemoveNamespace(ctx, admin.NamespaceRemoval{Name: "scratch"})
	must(t, err)
	eventually(t, "the removed namespace is gone", func() bool { return west.objects(t, "scratch-") == 0 })
	if got := east.status().Standby.LeftOut; !slices.Equal(got, []string{"main"}) {
		t.Errorf("left out: %v", got)
	}

	east.allowOnly(t, "de", "us")
	eventually(t, "it is copied again", func() bool { return west.plan(t, 2).CheckHandover() == nil })
	groups, found, err := VerifyStandby(ctx, *west.cfg.Hub, thisMachine)
	if err != nil || len(found) > 0 || groups[1].Missing != "" || !slices.Equal(groups[1].Sources, []string{"s3://b/"}) {
		t.Errorf("the drill: %v, %v, %v", groups, found, err)
	}

	bar()
	eventually(t, "a planned switch is refused", func() bool { return west.plan(t, 2).CheckHandover() != nil })
	id, packs := east.main(t).Info.ID, east.objects(t, "main-")
	east.stop()
	must(t, errors.Join(west.plan(t, 2).Run(ctx, false), promoted()))
	west.start(t)
	if site, err := west.hub.Site(ctx); err != nil || len(site.Grants) > 0 || slices.Contains(site.Removed, id) {
		t.Errorf("the namespace must be absent, without spokes being told to discard it: %+v, %v", site, err)
	}
	awaitShipped(t, 1, west.testNode)
	settings := west.hub.shipping.Shipments()[0]
	eventually(t, "the shipper runs", func() bool { return settings.Running() != nil })
	must(t, west.hub.shipping.Tidy(ctx, settings.Running()))
	if left := east.objects(t, "main-"); left != packs {
		t.Errorf("the only copy has %d of its %d packs", left, packs)
	}
}

func TestAHubDoesNotCopyItselfIntoAWrongBucket(t *testing.T) {
	t.Parallel()
	for want, prepare := range map[string]func(own, far string) error{
		"the hub's own bucket": os.Symlink,
		"belongs to another hub": func(_, far string) error {
			return errors.Join(os.MkdirAll(far+"/claims", 0o700), os.WriteFile(far+"/OWNER", []byte("spokefs owner 1 other\n"), 0o600),
				os.WriteFile(far+"/claims/promotion-1", []byte("theirs\n"), 0o600))
		},
	} {
		east, west := twoRegions(t, "")
		must(t, prepare(east.cfg.Hub.Bucket.Path, west.cfg.Hub.Bucket.Path))
		east.start(t)
		eventually(t, want, func() bool { return strings.Contains(east.status().Standby.Error, want) })
		if n := west.objects(t, "backup/standby"); n > 0 {
			t.Errorf("%s: %d objects were written", want, n)
		}
	}
}
