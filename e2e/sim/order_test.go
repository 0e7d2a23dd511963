package sim

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/kv"
)

// The seeds of the two kinds of portal. Adding 2 selects the next program.
const (
	defaultPortal = 0
	durablePortal = 1
)

// slowFile takes 6 s on the link of a training.
const slowFile = 1500 << 10

// withJob runs a test with a job on a mount at the first site. The job does not call fsync.
func withJob(t *testing.T, seed uint64, size int, test func(*training, *job)) {
	withTraining(t, seed, func(tr *training) {
		tr.size = size
		tr.sync = false
		tr.commit = fabric.CommitSync
		j := tr.newJob()
		defer j.stop(nil)
		_, _, err := j.fs.Make(j.ctx, fabric.RootIno, "run", fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o777})
		j.ok(err)
		test(tr, j)
	})
}

func (tr *training) jobAt(site int, uid uint32) *job {
	j := tr.newJob()
	j.commit = fabric.CommitSync
	j.start(tr.ctx)
	j.fs = tr.nodes[site].running(tr.ctx).portal.As(fabric.Cred{UID: uid, Commit: fabric.CommitSync})
	return j
}

// within checks that a job's calls succeed within some virtual time.
func (tr *training) within(limit time.Duration, j *job, calls func()) {
	tr.t.Helper()
	began := time.Now()
	calls()
	if took := time.Since(began); !j.ok(nil) || took > limit {
		tr.t.Errorf("took %v, want at most %v; error: %v", took, limit, context.Cause(j.ctx))
	}
}

func (tr *training) flush(site int) {
	tr.t.Helper()
	if err := tr.nodes[site].running(tr.ctx).spoke.FlushAll(tr.ctx); err != nil {
		tr.t.Fatal(err)
	}
}

func (tr *training) hubHas(want string) {
	tr.t.Helper()
	var got string
	tr.withState(0, func(s *replica) { got = tr.runIn(&s.kv, fabric.RootIno).String() })
	if got != want {
		tr.t.Errorf("the hub has %q, want %q", got, want)
	}
}

func (tr *training) parkedAre(want ...string) {
	tr.t.Helper()
	files, err := tr.hubs.admin().ParkedFiles(tr.ctx, tr.hubs.info.Name)
	var got []string
	for _, f := range files {
		got = append(got, fmt.Sprintf("%s %d %s%s", f.OriginalPath, f.Size, f.Skipped, f.ValidRanges))
	}
	if err != nil || !slices.Equal(got, want) {
		tr.t.Errorf("parked: %q, want %q; error: %v", got, want, err)
	}
}

func TestAJobThatOutrunsItsLinkGetsCheckpointsToTheHub(t *testing.T) {
	for seed := range uint64(10) { // the programs that save checkpoints
		withJob(t, seed, 200<<10, func(tr *training, j *job) {
			tr.saveFirst()
			oldest := map[fabric.Ino]bool{} // of each state that a loss would leave
			for end := time.Now().Add(20 * time.Second); time.Now().Before(end); pause(tr.ctx, 300*time.Millisecond) {
				tr.within(10*time.Second, j, func() { tr.save(j) })
				tr.withState(0, func(s *replica) {
					past := tr.snapshotOf(&s.kv)
					oldest[past.inode(past.match("*")[0]).Ino] = true
				})
			}
			if len(oldest) < 3 {
				tr.t.Errorf("of %d checkpoints, the hub has had %d", tr.steps, len(oldest))
			}
		})
	}
}

func TestADurableSaveDoesNotWaitForTheLink(t *testing.T) {
	for seed := uint64(durablePortal); seed < 10; seed += 2 {
		withJob(t, seed, 100<<10, func(tr *training, j *job) {
			tr.saveFirst()
			tr.hubs.bucket.set(true)
			for i := range 4 {
				j.sync = i%2 == 0
				tr.within(2*time.Second, j, func() { tr.save(j) })
			}
		})
	}
}

func TestAnUploadHoldsUpOnlyItsWriter(t *testing.T) {
	withJob(t, defaultPortal, slowFile, func(tr *training, j *job) {
		neighbour, remote := tr.jobAt(0, 7), tr.jobAt(1, 0)
		remote.put("config", []byte("text"))
		j.unflushed = true
		j.write("tmp")
		tr.hubs.bucket.set(true)
		interrupted := make(chan struct{})
		go func() {
			defer close(interrupted)
			j.rename("tmp", "last")
		}()
		pause(tr.ctx, time.Second)
		neighbour.sync = true
		tr.within(3*time.Second, neighbour, func() {
			neighbour.ok(fsutil.ReadFile(tr.ctx, j.fs, "run/config", io.Discard))
			neighbour.put("a", []byte("a"))
			neighbour.rename("a", "b")
			neighbour.ok(fsutil.ReadFile(tr.ctx, remote.fs, "run/b", io.Discard))
		})
		j.stop(errKilled)
		<-interrupted
		tr.hubs.bucket.set(false)
		tr.flush(0)
		tr.hubHas("b (1 bytes), config (4 bytes), tmp (1536000 bytes)")
	})
}

func TestQueuedOpsHoldUpOnlyTheirDirectory(t *testing.T) {
	withJob(t, defaultPortal, 100<<10, func(tr *training, j *job) {
		neighbour, remote := tr.jobAt(0, 7), tr.jobAt(1, 0)
		j.mkdir("out")
		remote.put("config", []byte("text"))
		tr.hubs.bucket.set(true)
		neighbour.sync = true
		tr.within(3*time.Second, neighbour, func() {
			j.write("out/shard")
			j.put("out/done", nil)
			neighbour.ok(fsutil.ReadFile(tr.ctx, j.fs, "run/config", io.Discard))
			neighbour.put("a", []byte("a"))
		})
		// A site that looks into the directory waits, for longer than a lease, and that costs the writer nothing.
		time.AfterFunc(40*time.Second, func() { tr.hubs.bucket.set(false) })
		tr.within(time.Minute, remote, func() { remote.ok(fsutil.ReadFile(tr.ctx, remote.fs, "run/out/done", io.Discard)) })
	})
}

func TestOpenAndRemovedFilesHoldUpNothing(t *testing.T) {
	withJob(t, defaultPortal, slowFile, func(tr *training, j *job) {
		tr.hubs.bucket.set(true)
		j.put("log", nil)
		log, _ := fsutil.Lookup(j.ctx, j.fs, "run/log")
		open, err := j.fs.Open(j.ctx, log.Ino, fabric.OpenWrite)
		if err != nil {
			tr.t.Fatal(err)
		}
		tr.within(2*time.Second, j, func() {
			_, _, err := open.Append(j.ctx, slices.Repeat([]byte("x"), slowFile))
			j.ok(err)
			j.unflushed = true
			j.write("scratch")
			j.remove("scratch")
			j.sync = true
			j.put("done", []byte("x"))
		})
		tr.hubHas("done (1 bytes), log (0 bytes)")
	})
}

func TestAReturningSpokeDestroysNothing(t *testing.T) {
	for name, c := range map[string]struct {
		meanwhile func(tr *training, other *job, backup *kv.Mem)
		want      string
	}{
		"its file was removed":   {func(_ *training, other *job, _ *kv.Mem) { other.remove("2.tmp") }, "1.pt (9 bytes), shard (9 bytes)"},
		"its file was rewritten": {func(_ *training, other *job, _ *kv.Mem) { other.put("2.tmp", nil) }, "1.pt (9 bytes), 2.tmp (0 bytes), shard (9 bytes)"},
		"its shard was removed":  {func(_ *training, other *job, _ *kv.Mem) { other.remove("shard") }, "1.pt (9 bytes), 2.tmp (9 bytes)"},
		"the hub was restored":   {func(tr *training, _ *job, backup *kv.Mem) { tr.restore(backup, false) }, "1.pt (9 bytes)"},
	} {
		for _, crashes := range []bool{false, true} {
			t.Run(fmt.Sprint(name, crashes), func(t *testing.T) {
				withJob(t, defaultPortal, 9, func(tr *training, j *job) {
					var backup *kv.Mem
					n, other := tr.nodes[0], tr.jobAt(1, 0)
					j.sync, other.sync = true, true
					j.write("1.pt")
					tr.withState(0, func(s *replica) { backup = s.kv.Clone() })
					j.write("shard")
					j.write("2.tmp")
					n.link.cut(true, true)
					j.sync = false
					j.rename("2.tmp", "2.pt")
					j.remove("1.pt")
					j.put("done", nil)
					if crashes {
						n.crash(tr.rng, false)
					}
					c.meanwhile(tr, other, backup)
					if n.link.cut(false, false); crashes {
						n.restart(tr.rng)
					}
					tr.flush(0)
					tr.hubHas(c.want)
					tr.parkedAre("/run/2.tmp 0 rename to 2.pt", "/run/1.pt 0 removal", "/run/done 0 ")
				})
			})
		}
	}
}

// A job that has taken the place of an ended one relies on what it has seen. A job that still runs has no such successor.
func TestLateOpsInADirectoryThatAnotherSiteHasUsed(t *testing.T) {
	const (
		neither = "1.done (0 bytes), 2.shard (9 bytes)"
		marker  = "1.done (0 bytes), 2.done (0 bytes), 2.shard (9 bytes)"
		both    = "2.done (0 bytes), 2.shard (9 bytes)"
	)
	parked := map[string][]string{neither: {"/run/2.done 0 ", "/run/1.done 0 removal"}, marker: {"/run/1.done 0 removal"}}
	for name, c := range map[string]struct {
		meanwhile    func(other *job)
		ended, added string
	}{
		"listed":            {func(other *job) { other.match("*") }, marker, ""},
		"looked up":         {func(other *job) { fsutil.Lookup(other.ctx, other.fs, "run/2.done") }, marker, ""},
		"changed":           {func(other *job) { other.mkdir("3") }, neither, ", 3 (0 bytes)"},
		"another directory": {func(*job) {}, both, ""},
	} {
		for _, fate := range []string{"runs", "ends", "crashes"} {
			t.Run(name+" "+fate, func(t *testing.T) {
				withJob(t, defaultPortal, 9, func(tr *training, j *job) {
					n, other := tr.nodes[0], tr.jobAt(1, 0)
					j.ok(fsutil.MkdirAll(j.ctx, j.fs, "other/a"))
					j.ok(fsutil.MkdirAll(j.ctx, j.fs, "other/b"))
					j.sync = true
					j.put("1.done", nil)
					j.write("2.shard")
					n.link.cut(true, true)
					j.sync = false
					tr.within(time.Second, j, func() {
						j.put("2.done", nil)
						j.remove("1.done")
					})
					want := both
					if fate != "runs" {
						want = c.ended
						j.stop(errKilled)
					}
					if fate == "crashes" {
						n.crash(tr.rng, false)
					}
					fsutil.Lookup(other.ctx, other.fs, "other/a") // this ends the session
					c.meanwhile(other)
					if n.link.cut(false, false); fate == "crashes" {
						n.restart(tr.rng)
					}
					tr.flush(0)
					tr.hubHas(want + c.added)
					tr.parkedAre(parked[want]...)
				})
			})
		}
	}
}

func TestAnAcceptedLossSparesWhatOthersHaveWritten(t *testing.T) {
	withJob(t, durablePortal, 100<<10, func(tr *training, j *job) {
		other := tr.jobAt(1, 0)
		tr.saveFirst()
		j.put("latest", []byte("1"))
		tr.hubs.bucket.set(true)
		tr.save(j)
		j.put("latest", []byte("22"))
		j.put("notes", []byte("a"))
		j.write("unfinished")
		j.put("shared", []byte("a"))
		other.put("latest", []byte("333"))
		other.append("shared", []byte("b"))
		tr.flush(1)
		pause(tr.ctx, time.Second)
		tr.nodes[0].crash(tr.rng, false)
		tr.hubs.bucket.set(false)
		tr.acceptLoss()
		tr.within(time.Second, other, func() { other.ok(fsutil.ReadFile(tr.ctx, other.fs, "run/last", io.Discard)) })
		tr.parkedAre("/run/unfinished 0 none", "/run/notes 1 ", "/run/last 0 none", "/run/last 0 removal")
		tr.hubHas("last (102400 bytes), latest (3 bytes), shared (2 bytes)")
	})
}

func TestAnUndoBringsBackOthersDataButNoJournal(t *testing.T) {
	withJob(t, durablePortal, 100<<10, func(tr *training, j *job) {
		other := tr.jobAt(1, 0)
		tr.saveFirst()
		j.put("db-journal", []byte("old pages"))
		tr.hubs.bucket.set(true)
		j.write("lost")
		j.put("log", nil)
		j.remove("db-journal")
		other.append("log", []byte("line"))
		j.remove("log")
		tr.nodes[0].crash(tr.rng, false)
		tr.hubs.bucket.set(false)
		tr.acceptLoss()
		tr.hubHas("last (102400 bytes), log (4 bytes)")
	})
}

func TestKeptVersionsDoNotExhaustAQuota(t *testing.T) {
	for _, quota := range []admin.Quota{{Bytes: 500 << 10}, {Inodes: 5}} {
		withJob(t, durablePortal, 200<<10, func(tr *training, j *job) {
			quota.Namespace = tr.hubs.info.Name
			quota.Path = "/run"
			j.ok(tr.hubs.admin().SetQuota(tr.ctx, quota))
			for range 8 {
				tr.within(10*time.Second, j, func() { tr.save(j) })
			}
		})
	}
}

func TestASnapshotDoesNotChaseABusyJob(t *testing.T) {
	withJob(t, durablePortal+4, 300<<10, func(tr *training, j *job) {
		tr.pace = 200 * time.Millisecond
		tr.saveFirst()
		tr.resume()
		defer tr.killJob()
		pause(tr.ctx, 3*time.Second)
		tr.within(10*time.Second, j, func() {
			j.ok(tr.hubs.admin().TakeSnapshot(tr.ctx, admin.Snapshot{Namespace: tr.hubs.info.Name, Name: "busy", Path: "/"}))
		})
	})
}

func TestASnapshotHasTheChangesBeforeItWhileAJobOutrunsItsLink(t *testing.T) {
	for seed := uint64(durablePortal); seed < 10; seed += 2 {
		withJob(t, seed, 300<<10, func(tr *training, j *job) {
			tr.pace = 200 * time.Millisecond
			tr.saveFirst()
			tr.resume()
			defer tr.killJob()
			pause(tr.ctx, 3*time.Second)
			j.ok(fsutil.MkdirAll(j.ctx, j.fs, "notes"))
			j.ok(tr.hubs.admin().TakeSnapshot(tr.ctx, admin.Snapshot{Namespace: tr.hubs.info.Name, Name: "busy", Path: "/"}))
			if _, err := fsutil.Lookup(tr.ctx, j.fs, ".snapshot/busy/notes"); !j.ok(err) {
				tr.t.Error(context.Cause(j.ctx))
			}
		})
	}
}
