package hubnode

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/standby"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/storage"
)

// shippedFile starts a hub with "file" in "main", and returns the key of its largest pack.
func shippedFile(t *testing.T, east *region) (key string) {
	east.startWithMain(t)
	synced(t, east.root(t), "file", noise(1, 100_000))
	awaitShipped(t, 2, east.testNode)
	v, done := east.main(t).State.View()
	defer done()
	return slices.MaxFunc(slices.Collect(namespace.Packs(v)), func(a, b namespace.Pack) int { return cmp.Compare(a.Size, b.Size) }).Key
}

func (r *region) object(key string) []byte {
	p, _ := os.ReadFile(filepath.Join(r.cfg.Hub.Bucket.Path, key))
	return p
}

// damage has "deleted", "cut" or "flipped" an object when it returns.
func (r *region) damage(t *testing.T, key, how string) {
	path, p := filepath.Join(r.cfg.Hub.Bucket.Path, key), r.object(key)
	switch how {
	case "deleted":
		must(t, os.Remove(path))
		return
	case "cut":
		p = p[:len(p)/2]
	case "flipped":
		p[len(p)/2] ^= 1
	}
	damaged := filepath.Join(t.TempDir(), "damaged")
	must(t, errors.Join(os.WriteFile(damaged, p, 0o600), os.Rename(damaged, path)))
}

func TestAPlannedSwitchAdoptsNoDamagedPack(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	for _, how := range []string{"cut", "flipped"} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			east, west := twoRegions(t, "")
			key := shippedFile(t, east)
			west.damage(t, key, how)
			west.switchFrom(t, east.testNode)
			if !bytes.Equal(west.object(key), east.object(key)) {
				t.Fatal("the new hub has the damaged pack")
			}
			has(t, west.root(t), "file", noise(1, 100_000))
		})
	}
}

// systemBases is the directory of the system group's bases in a standby's bucket.
const systemBases = "backup/standby/0/system/backup"

func TestARunningStandbyNeedsNoSystemBase(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := twoRegions(t, "")
	shippedFile(t, east)
	east.stop()
	promoted := west.follow(t)
	plan := west.plan(t, 2)
	must(t, os.Rename(filepath.Join(west.cfg.Hub.Bucket.Path, systemBases), filepath.Join(t.TempDir(), "lost")))
	must(t, plan.Run(t.Context(), false))
	must(t, promoted())
	west.start(t)
	has(t, west.root(t), "file", noise(1, 100_000))
	if west.hub.ca.Pin() != east.hub.ca.Pin() {
		t.Error("the new hub has another authority")
	}
}

func TestANewStandbyFallsBackOnTheOlderSystemBase(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ctx := t.Context()
	east, west := twoRegions(t, "")
	shippedFile(t, east)
	var shipper *replica.Shipper
	eventually(t, "there is a second base", func() bool {
		shipper = east.hub.shipping.Shipments()[0].Running()
		return shipper != nil && shipper.SaveBase(ctx) == nil
	})
	head, err := shipper.Replica.Stream(replica.System).Head(ctx)
	must(t, errors.Join(err, east.CreateNamespace(ctx, "later")))
	awaitShipped(t, 3, east.testNode)
	east.stop()
	west.damage(t, systemBases+"/manifests/"+head.Base.Name, "cut")
	west.takeOver(t, 3)
	has(t, west.root(t), "file", noise(1, 100_000))
	must(t, second(west.Snapshots(ctx, "later")))
}

func TestEachBucketRepairsTheOther(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	master := filepath.Join(t.TempDir(), "master")
	must(t, os.WriteFile(master, []byte(strings.Repeat("1", 64)), 0o600))
	for name, more := range map[string]string{"plain": "", "encrypted": fmt.Sprintf("[hub.encryption]\nkey_file = %q", master)} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			ctx := t.Context()
			east, west := twoRegions(t, more)
			west.cfg.Hub.Scrub.Duration = time.Millisecond
			key := shippedFile(t, east)
			want := east.object(key)
			whole := func() bool { return bytes.Equal(east.object(key), want) && bytes.Equal(west.object(key), want) }

			shipment := east.hub.shipping.Shipments()[1]
			eventually(t, "the shipper runs", func() bool { return shipment.Running() != nil })
			for _, r := range []*region{east, west} {
				for _, how := range []string{"deleted", "cut"} {
					r.damage(t, key, how)
					if must(t, shipment.Running().Sweep(ctx)); !whole() {
						t.Fatalf("a sweep has left a pack %s in %s", how, r.cfg.Hub.Bucket.Path)
					}
				}
			}

			east.stop() // or it would have the pack in memory
			east.start(t)
			east.damage(t, key, "flipped")
			must(t, second(east.Verify(ctx, admin.ScrubStep{Namespace: "main"})))
			if left, err := east.Heal(ctx, "main"); err != nil || left.Blobs > 0 || !whole() {
				t.Fatalf("the hub's scrub has left %+v: %v", left, err)
			}
			east.clean(t)

			east.link.block(key)
			west.damage(t, key, "flipped")
			west.follow(t)
			eventually(t, "the status names the pack", func() bool { return strings.Contains(east.status().Standby.ReportError, key) })
			east.link.blocked.Store(nil)
			eventually(t, "the pack is repaired", func() bool { return whole() && east.status().Standby.ReportError == "" })
		})
	}
}

func TestALostSegmentCostsOnlyItsOwnNamespace(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	ctx := t.Context()
	east, west := twoRegions(t, "")
	shippedFile(t, east)
	must(t, east.CreateNamespace(ctx, "scratch"))
	for _, name := range []string{"before-the-gap", "in-the-gap", "after-the-gap"} {
		must(t, east.TakeSnapshot(ctx, admin.Snapshot{Namespace: "scratch", Name: name, Path: "/"}))
		awaitShipped(t, 3, east.testNode)
	}
	east.stop()
	segments, _ := filepath.Glob(west.cfg.Hub.Bucket.Path + "/backup/standby/0/scratch-*/log/0*")
	for _, path := range segments {
		if p, _ := os.ReadFile(path); bytes.Contains(p, []byte("in-the-gap")) {
			must(t, os.Remove(path))
		}
	}
	groups, found, err := VerifyStandby(ctx, *west.cfg.Hub, thisMachine)
	if err != nil || len(found) != 1 || groups[1].Damage != "" || groups[2].Damage == "" {
		t.Fatalf("the drill: %+v, %v, %v", groups, found, err)
	}
	west.takeOver(t, 3)
	has(t, west.root(t), "file", noise(1, 100_000))
	if all, err := west.Snapshots(ctx, "scratch"); len(all) != 1 || all[0].Name != "before-the-gap" {
		t.Errorf("the damaged namespace has %+v: %v", all, err)
	}
	west.clean(t)
}

func TestAHubWithoutItsBucketDoesNotHandOver(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := twoRegions(t, "")
	var near farLink
	east.wrapBucket = func(b storage.Bucket) storage.Bucket { return farBucket{b, &near} }
	shippedFile(t, east)
	promoted := west.follow(t)
	near.block("")
	refuses := func() bool { return strings.Contains(fmt.Sprint(west.plan(t, 2).CheckHandover()), "its own bucket") }
	eventually(t, "the plan has the reason", refuses)
	eventually(t, "the status has a failing job", func() bool {
		return slices.ContainsFunc(east.status().BackgroundJobs, func(j admin.BackgroundJob) bool { return j.Name == "check the bucket" && j.Failing > 0 })
	})

	r, err := standby.OpenReplica(t.Context(), *west.cfg.Hub, thisMachine)
	must(t, errors.Join(err, r.Next().Record(t.Context(), replica.Handover)))
	for range 2 { // so that a whole look lies in between
		eventually(t, "the hub answers again", refuses)
	}
	if east.hub.HandingOver() {
		t.Error("the hub has stopped serving")
	}
	must(t, errors.Join(west.plan(t, 2).Run(t.Context(), false), promoted()))
	west.start(t)
	has(t, west.root(t), "file", noise(1, 100_000))
}

func TestAStandbysBucketCanBeExported(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := twoRegions(t, "")
	shippedFile(t, east)
	east.stop()
	west.cfg.Hub.Domain = "forgotten"
	for _, name := range []string{"", standbyCopy} {
		r := admin.ExportRequest{Namespace: "main", Target: filepath.Join(t.TempDir(), "out")}
		must(t, second(ExportBackup(t.Context(), *west.cfg.Hub, name, r, thisMachine, func(admin.Export) {})))
		if got, err := os.ReadFile(filepath.Join(r.Target, "file")); !bytes.Equal(got, noise(1, 100_000)) {
			t.Errorf("the exported file has %d bytes: %v", len(got), err)
		}
	}
}

func TestAPackThatIsDamagedInBothBucketsIsPiecedTogether(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := twoRegions(t, "")
	key := shippedFile(t, east)
	east.stop()
	must(t, os.RemoveAll(filepath.Join(east.cfg.Hub.Data, "home"))) // so that no cache has the file
	must(t, os.Truncate(filepath.Join(west.cfg.Hub.Bucket.Path, key), int64(len(west.object(key))-1)))
	east.damage(t, key, "flipped")
	east.start(t)
	must(t, second(east.Verify(t.Context(), admin.ScrubStep{Namespace: "main"})))
	if left, err := east.Heal(t.Context(), "main"); err != nil || left.Blobs > 0 {
		t.Fatalf("the scrub has left %+v: %v", left, err)
	}
	has(t, east.root(t), "file", noise(1, 100_000))
}
