package spoke_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

func TestAnImportFollowsItsSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := &imported{hub: local.NewHub(t), spec: namespace.ImportSpec{Bucket: "b", Prefix: "in/"}}, t.Context()
		w.site = site{w.hub.Beside("first", spoke.Config{}).Portal("main").As(fabric.Root()), t}
		w.upload("both", "old", "theirs", "old")
		engine := w.hub.Engine()
		w.ok(engine.StartImportWith(ctx, w.spec, namespace.ImportOptions{Every: time.Minute}))
		w.run()
		w.put("both", "ours")
		w.upload("both", "new", "theirs", "new", "added", "new")
		time.Sleep(30 * time.Second)
		if job := engine.Imports()[0]; job.Listed != 2 {
			t.Fatalf("before the period has passed: %+v", job)
		}
		time.Sleep(45 * time.Second)
		w.holds("both", "ours", "theirs", "new", "added", "new")
		if job := engine.Imports()[0]; job.Skipped != 1 {
			t.Errorf("the conflict is not reported: %+v", job)
		}

		_, err := w.Remove(ctx, w.Root(), "both", fabric.RemoveFile, fabric.Cond{})
		w.ok(err)
		time.Sleep(time.Minute)
		w.holds("both", "new")

		w.ok(engine.PauseImport(ctx, w.spec.ID()))
		w.upload("late", "new")
		time.Sleep(2 * time.Minute)
		if job := engine.Imports()[0]; job.Listed != 3 || !job.Paused {
			t.Errorf("after a pause: %+v", job)
		}
	})
}

func TestTheLeaderNamesImportedFilesThatHaveLostTheirSource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, ctx := &imported{hub: local.NewHub(t), spec: namespace.ImportSpec{Bucket: "b", Prefix: "in/"}}, t.Context()
		w.site = site{w.hub.Beside("first", spoke.Config{}).Portal("main").As(fabric.Root()), t}
		w.upload("d/f", "old", "outside", "old")
		w.run()
		engine := w.hub.Engine()
		w.ok(engine.TakeSnapshot(ctx, &namespace.TakeSnapshot{Name: "s", Root: w.must("d").Ino, Path: "/d"}, true))
		w.hub.Source.Delete("in/d/f", "in/outside")
		w.run()
		time.Sleep(time.Minute)
		if got := engine.LostImports(); len(got) != 1 || got[0] != "/d/.snapshot/s/f" {
			t.Errorf("%q", got)
		}
		w.upload("d/f", "old")
		w.run()
		time.Sleep(time.Minute)
		if got := engine.LostImports(); len(got) != 0 {
			t.Errorf("after the object has come back: %q", got)
		}
	})
}
