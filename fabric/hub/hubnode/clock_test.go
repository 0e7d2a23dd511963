package hubnode

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/health"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

// withWrongClock restarts a hub node with a clock that is ahead by what the result holds.
func (n *testNode) withWrongClock(t *testing.T) *atomic.Int64 {
	ahead := new(atomic.Int64)
	n.stop()
	n.adjust = func(d *Deps) {
		d.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
		d.Wall = d.Now
	}
	n.start(t)
	n.root(t) // waits until it serves
	return ahead
}

// measured is status with the counts of the node's spoke.
func (n *testNode) measured(t *testing.T) *admin.Status {
	s := n.status()
	n.spoke.Measure(t.Context(), &s)
	return &s
}

func (n *testNode) backUp(t *testing.T) {
	t.Helper()
	_, err := n.Backup(t.Context())
	must(t, err)
}

func (n *testNode) proposeToAll(t *testing.T, now fabric.Time, op namespace.Op) {
	t.Helper()
	must(t, n.hub.namespaces.ProposeToEach(t.Context(), now, func(*serving.Namespace) namespace.Op { return op }))
}

// hasCorrectedClock reports whether the leader has set the time of main back, which it does at its next upkeep.
func (n *testNode) hasCorrectedClock(t *testing.T) bool {
	main, err := n.hub.namespaces.Get("main")
	must(t, err)
	v, done := main.State.View()
	defer done()
	return namespace.GetClock(v).CorrectedBy != 0
}

// A restore takes the backup that was made last, and repeats only the changes of access that came after it.
func TestARestoreIsRightAfterAClockWasAhead(t *testing.T) {
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	ahead := h.withWrongClock(t)
	setPortal := func(name string, readOnly bool) {
		must(t, h.SetPortal(ctx, system.Portal{Name: name, Namespace: "main", Path: "/", ReadOnly: readOnly}))
	}
	setPortal("before", true)
	setPortal("after", false)

	ahead.Store(int64(8 * time.Hour))
	h.backUp(t)
	setPortal("before", false)
	ahead.Store(0)
	setPortal("before", true)
	synced(t, h.root(t), "result", noise(1, 1000))
	h.backUp(t)
	if age := time.Since(h.status().Backup.Last); age < 0 || age > time.Hour {
		t.Errorf("the status says that the last backup is %v old", age)
	}
	if !h.reports("SpokefsClockWrong", "the time of main is") && !h.hasCorrectedClock(t) {
		t.Error("the namespace's time is neither reported nor corrected")
	}
	setPortal("after", true)
	h.stop()

	must(t, os.RemoveAll(h.cfg.Hub.Data))
	_, err := Restore(ctx, *h.cfg.Hub, "", thisMachine)
	must(t, err)
	h.start(t)
	has(t, h.root(t), "result", noise(1, 1000))
	portals, err := h.Portals(ctx)
	must(t, err)
	for _, p := range portals {
		if p.Name != "main" && !p.ReadOnly {
			t.Errorf("the restore has made portal %s writable", p.Name)
		}
	}
}

// Packs that are condemned while the clock is behind look older than the backups that need them.
func TestNoPackIsDeletedUntilTheBackupsBeforeACorrectionAreGone(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	h.cfg.Hub.Backup.Keep = 2
	h.withWrongClock(t)
	main, err := h.hub.namespaces.Get("main")
	must(t, err)
	oldest := func() fabric.Time {
		v, done := main.State.View()
		defer done()
		return namespace.OldestBackup(v)
	}
	h.backUp(t)
	back := &namespace.CorrectClock{To: h.hub.now() - fabric.Time(72*time.Hour)}
	h.proposeToAll(t, h.hub.now(), back)
	for backups, keepsAll := range []bool{true, true, false} {
		if got := oldest(); (got == namespace.KeepAll) != keepsAll || got == 0 {
			t.Errorf("after %d more backups, the oldest counts as from %d", backups, got)
		}
		h.backUp(t)
	}
}

func TestSnapshotsAreListedAsTheyWereTaken(t *testing.T) {
	t.Parallel()
	h, ctx := hubWithMain(t, t.TempDir()), t.Context()
	for i, name := range []string{"first", "second"} {
		wall := h.hub.now() - fabric.Time(i)*fabric.Time(time.Hour)
		h.proposeToAll(t, wall, &namespace.CorrectClock{To: wall})
		h.proposeToAll(t, wall, &namespace.TakeSnapshot{Name: name, Root: fabric.RootIno})
	}
	all, err := h.Snapshots(ctx, "main")
	must(t, err)
	all = slices.DeleteFunc(all, func(s admin.Snapshot) bool { return s.Auto })
	if len(all) != 2 || all[0].Name != "first" {
		t.Errorf("%+v", all)
	}
}

func TestASpokeReportsAClockThatDisagrees(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	h.withWrongClock(t).Store(int64(30 * time.Minute))
	west := h.west(t)
	west.start(t)
	eventually(t, "the spoke reports its clock", func() bool {
		return slices.ContainsFunc(health.Check(west.measured(t)), func(f admin.Finding) bool {
			return f.Code == "SpokefsClockWrong" && strings.Contains(f.Summary, "behind that of the hub node")
		})
	})
}

// The certificate is from a time when the hub's clock was ahead, and by the spoke's clock it needs no renewal for days.
func TestASpokeReplacesACertificateFromTheFuture(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	synced(t, h.root(t), "f", noise(1, 1000))
	west := h.west(t)
	west.age(t, h, -72*time.Hour)
	eventually(t, "the spoke starts", func() bool { return west.open(t.Context()) == nil })
	has(t, west.root(t), "f", noise(1, 1000))
}

func TestASpokeNamesTheClockOfAHubThatIsTooFarAheadToRenewIt(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	west := h.west(t)
	west.start(t)
	h.stop()
	h.caNow = func() time.Time { return time.Now().Add(2 * defaultAbsence) }
	h.start(t)
	eventually(t, "the spoke names the clock", func() bool { return west.reports("SpokefsCertificateRenewalFailing", "the hub's clock") })
	if problem := west.remote.Problem(); !strings.Contains(problem, "this node's date is") {
		t.Error(problem)
	}
	h.stop()
	h.caNow = nil
	h.start(t)
	eventually(t, "the finding ends", func() bool { return !west.reports("SpokefsCertificateRenewalFailing", "") })
}

func TestACopyOfAHubNodeRefusesToStart(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	original := startNode(t, dir, 1, "")
	original.stop()
	cfg := *original.cfg.Hub
	cfg.Data, cfg.Listen, cfg.Cluster = filepath.Join(dir, "copy"), freePort(t), freePort(t)
	must(t, os.CopyFS(cfg.Data, os.DirFS(original.cfg.Hub.Data)))
	must(t, os.Chmod(cfg.Data, 0o700))
	original.start(t)
	clone := &testNode{cfg: config.Config{Hub: &cfg}}
	clone.refused(t, "is a copy of its data directory")

	original.stop() // then it is a move
	clone.start(t)
	clone.stop()
}

func TestACopyOfAHubOfOneNodeRefusesToStart(t *testing.T) {
	original := startSingle(t)
	original.stop()
	cfg := *original.cfg.Hub
	cfg.Data, cfg.Listen = testenv.SocketDir(t)+"/copy", freePort(t)
	must(t, os.CopyFS(cfg.Data, os.DirFS(original.cfg.Hub.Data)))
	must(t, os.Chmod(cfg.Data, 0o700))
	clone := &testNode{cfg: config.Config{Hub: &cfg}}
	usual := hubbucket.AnswerTime
	defer func() { hubbucket.AnswerTime = usual }()

	hubbucket.AnswerTime = time.Hour // an answer ends the wait, and a start after a clean stop asks nobody
	original.start(t)
	clone.refused(t, "is a copy of its data directory")
	clone.refused(t, "is a copy of its data directory")
	original.hub.releaseClaim = nil // as in a crash
	original.stop()
	original.start(t) // in the same directory and boot, it asks nobody either
	original.hub.releaseClaim = nil
	original.stop()

	hubbucket.AnswerTime = usual
	clone.start(t) // now it is a move
	clone.stop()
	if left, _ := filepath.Glob(cfg.Bucket.Path + "/claims/running-*"); len(left) > 0 {
		t.Error(left)
	}
}

// A clone with the machine's memory passes by the check at the start, as this copy does once the claim is gone.
func TestAHubOfOneNodeNoticesTheBackupOfAClone(t *testing.T) {
	t.Parallel()
	original := startSingle(t)
	original.stop()
	cfg := *original.cfg.Hub
	cfg.Data, cfg.Listen = testenv.SocketDir(t)+"/copy", freePort(t)
	must(t, os.CopyFS(cfg.Data, os.DirFS(original.cfg.Hub.Data)))
	must(t, os.Chmod(cfg.Data, 0o700))
	original.start(t)
	original.hub.releaseClaim()
	clone := &testNode{cfg: config.Config{Hub: &cfg}}
	clone.start(t)
	defer clone.stop()
	reported := func() bool {
		must(t, original.hub.rollback.Look(t.Context()))
		return original.reports("SpokefsDuplicateNode", "hub node")
	}

	synced(t, original.root(t), "f", noise(1, 1000)) // so the clone's backup has no later state
	original.backUp(t)
	original.backUp(t)
	if reported() {
		t.Fatal("its own backups are taken for a clone's")
	}
	clone.backUp(t)
	if !reported() || !original.hub.rollback.AnyUnconfirmed() {
		t.Fatal("the clone goes unnoticed")
	}
	clone.stop()
	_, err := original.hub.rollback.Confirm(t.Context())
	must(t, err)
	if reported() {
		t.Error("the finding outlasts the confirmation")
	}
}

func TestACopyOfASpokeIsRefused(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	original := h.west(t)
	cfg := *original.cfg.Spoke
	cfg.Data = t.TempDir()
	must(t, os.CopyFS(cfg.Data, os.DirFS(original.cfg.Spoke.Data)))
	original.start(t)
	clone := &testNode{cfg: config.Config{Spoke: &cfg}}
	clone.refused(t, "another machine runs with the same identity")
	synced(t, original.root(t), "f", noise(1, 1000))
	if lost := original.measured(t).Namespaces[0].Spoke.SessionsLost; lost != 0 || !h.reports("SpokefsDuplicateNode", "west/") {
		t.Errorf("%d sessions lost; the hub has %+v", lost, h.status().Namespaces[0].Hub)
	}
}

func TestBackupsWithNamesFromTheFutureAreListedWithTheirTime(t *testing.T) {
	t.Parallel()
	h := hubWithMain(t, t.TempDir())
	ahead := h.withWrongClock(t)
	ahead.Store(int64(8 * time.Hour))
	h.backUp(t)
	ahead.Store(0)
	later, err := h.Backup(t.Context())
	must(t, err)
	names, err := Backups(t.Context(), *h.cfg.Hub, thisMachine)
	must(t, err)
	misdated, err := MisdatedBackups(t.Context(), *h.cfg.Hub, names, thisMachine)
	must(t, err)
	if _, listed := misdated[names[0]]; listed || time.Since(misdated[later]).Abs() > time.Hour {
		t.Errorf("of %q: %v", names, misdated)
	}
}
