package sim

import (
	"context"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/rights"
)

// succeeds reports whether some calls succeed. The job's process group outlives an error.
func (j *job) succeeds(calls func(*job)) bool {
	try := *j
	try.ctx, try.stop = context.WithCancelCause(j.ctx)
	defer try.stop(nil)
	calls(&try)
	return try.ctx.Err() == nil
}

// openFile opens a file for writing.
func (tr *training) openFile(j *job, name string) fabric.File {
	tr.t.Helper()
	a, err := fsutil.Lookup(j.ctx, j.fs, "run/"+name)
	tr.must(err)
	f, err := j.fs.Open(j.ctx, a.Ino, fabric.OpenWrite)
	tr.must(err)
	return f
}

func (j *job) log(f fabric.File) {
	_, _, err := f.Append(j.ctx, []byte("line\n"))
	j.ok(err)
}

// loseFile makes a job lose a write to a file, which the other site overwrites during an outage. meanwhile runs after that write.
func (tr *training) loseFile(loser *job, name string, meanwhile func()) {
	other, f := tr.jobAt(1, 0), tr.openFile(loser, name)
	loser.log(f)
	tr.flush(0)
	tr.nodes[0].link.cut(true, true)
	loser.log(f)
	loser.ok(f.(awaitedFile).AwaitClose(loser.ctx))
	loser.ok(f.Close(loser.ctx))
	meanwhile()
	pause(tr.ctx, 2*rights.DefaultLease)
	other.sync = true
	other.put(name, []byte("theirs"))
	tr.nodes[0].link.cut(false, false)
	pause(tr.ctx, rights.DefaultLease)
	tr.must(context.Cause(other.ctx))
	tr.must(context.Cause(loser.ctx))
}

// stoppedAre checks the jobs that the first site's status names.
func (tr *training) stoppedAre(want ...*job) {
	tr.t.Helper()
	got := tr.nodes[0].running(tr.ctx).spoke.Status().StoppedJobs
	same := len(got) == len(want)
	for i := 0; same && i < len(got); i++ {
		same = got[i].Group == caller.JobOf(want[i].ctx).ID()
	}
	if !same {
		tr.t.Errorf("stopped: %+v, want %d others", got, len(want))
	}
}

func TestAWaitForThePublishFailsOnlyForTheLoser(t *testing.T) {
	withJob(t, defaultPortal, 9, func(tr *training, editor *job) {
		editor.write("note")
		ask := func(j *job, answer chan<- error) {
			_, err := j.fs.Xattr(j.ctx, fabric.RootIno, fabric.PublishedXattr, nil)
			answer <- err
		}
		own, others := make(chan error, 1), make(chan error, 1)
		tr.loseFile(editor, "note", func() {
			go ask(editor, own)
			go ask(tr.jobAt(0, 7), others)
		})
		if own, others := <-own, <-others; own == nil || others != nil {
			t.Errorf("the editor gets %v, and another user %v", own, others)
		}
	})
}

func TestALostNoteStopsOnlyItsEditor(t *testing.T) {
	withJob(t, defaultPortal, 9, func(tr *training, setup *job) {
		setup.mkdir("home")
		setup.mkdir("home/proj")
		setup.stop(nil)
		editor, trainer, server, shell := tr.jobAt(0, 0), tr.jobAt(0, 0), tr.jobAt(0, 0), tr.jobAt(0, 0)
		trainer.put("home/proj/train.log", nil)
		log := tr.openFile(trainer, "home/proj/train.log")
		server.put("home/proj/old.ipynb", []byte("{}"))
		pause(tr.ctx, 11*time.Minute)
		trainer.put("home/events", nil)
		trainer.mkdir("checkpoints")
		trainer.write("checkpoints/1")
		trainer.write("checkpoints/2")
		trainer.log(log)
		server.put("home/new.ipynb", []byte("{}"))
		editor.put("home/proj/notes", nil)
		tr.loseFile(editor, "home/proj/notes", func() {
			tr.within(time.Second, trainer, func() {
				trainer.put("checkpoints/2.done", nil)
				trainer.remove("checkpoints/1")
			})
		})
		tr.within(5*time.Second, trainer, func() {
			trainer.log(log)
			trainer.write("checkpoints/3")
		})
		tr.within(5*time.Second, server, func() { server.put("home/new.ipynb", []byte("{ }")) })
		tr.within(5*time.Second, shell, func() { shell.append("home/proj/train.log", []byte("a remark\n")) })
		tr.stoppedAre(editor)
		editor.stop(nil)
		tr.stoppedAre()
	})
}

func TestALostNoteDoesNotEndItsServersSaves(t *testing.T) {
	withJob(t, defaultPortal, 9, func(tr *training, setup *job) {
		setup.mkdir("notes")
		setup.mkdir("notebooks")
		setup.stop(nil)
		server := tr.jobAt(0, 0)
		save := func(dir string) func(*job) {
			return func(j *job) { // as Jupyter does
				j.write(dir + "/.~a")
				j.write(dir + "/a")
				j.remove(dir + "/.~a")
			}
		}
		save("notebooks")(server)
		save("notes")(server)
		tr.loseFile(server, "notes/a", func() {})
		if server.succeeds(save("notebooks")) {
			t.Error("the loss is silent")
		}
		tr.within(5*time.Second, server, func() { save("notebooks")(server) })
		if server.succeeds(save("notes")) || server.succeeds(func(j *job) { j.remove("notebooks/a") }) {
			t.Error("the server finishes the save that has lost a file")
		}
		tr.stoppedAre(server)
		pause(tr.ctx, time.Minute)
		tr.within(5*time.Second, server, func() { save("notes")(server) })
		tr.stoppedAre()
	})
}

func TestALostShardFailsItsSaveForTheOtherRanks(t *testing.T) {
	for name, c := range map[string]struct{ first, marker string }{
		"a rank with a shard":     {"2/rank0", "latest"},
		"a rank without one":      {"", "2/done"},
		"a marker above the rank": {"", "2.done"},
	} {
		t.Run(name, func(t *testing.T) {
			withJob(t, defaultPortal, 9, func(tr *training, setup *job) {
				setup.write("1")
				setup.put("log", nil)
				setup.stop(nil)
				rank0, rank1 := tr.jobAt(0, 0), tr.jobAt(0, 0)
				log := tr.openFile(rank0, "log")
				if c.first == "" {
					rank1.mkdir("2")
				} else {
					rank0.mkdir("2")
					rank0.put(c.first, nil)
				}
				rank1.put("2/rank1", nil)
				tr.loseFile(rank1, "2/rank1", func() {})
				mark := func(j *job) { j.put(c.marker, nil) }
				for range 3 {
					if rank0.succeeds(mark) || rank0.succeeds(func(j *job) { j.remove("1") }) {
						t.Fatal("the first rank completes the save")
					}
					pause(tr.ctx, 30*time.Second)
				}
				tr.within(5*time.Second, rank0, func() {
					rank0.log(log)
					rank0.ok(log.Sync(rank0.ctx))
				})
				tr.stoppedAre(rank0, rank1)
				pause(tr.ctx, time.Minute)
				tr.within(5*time.Second, rank0, func() { rank0.put("2/next", nil) })
				if rank1.succeeds(mark) {
					t.Error("the rank that has lost its shard goes on")
				}
			})
		})
	}
}

func TestALostShardFailsAnotherRanksMarkerInAnyDirectory(t *testing.T) {
	withJob(t, defaultPortal, 9, func(tr *training, setup *job) {
		setup.mkdir("shards")
		setup.mkdir("markers")
		setup.stop(nil)
		rank0, rank1 := tr.jobAt(0, 0), tr.jobAt(0, 0)
		rank0.put("shards/rank0", nil)
		rank1.put("shards/rank1", nil)
		tr.loseFile(rank1, "shards/rank1", func() {})
		if rank0.succeeds(func(j *job) { j.put("markers/2", nil) }) {
			t.Error("the first rank completes the save")
		}
	})
}

func TestALostShardHoldsBackALateMarkerElsewhere(t *testing.T) {
	withJob(t, defaultPortal, 9, func(tr *training, j *job) {
		other := tr.jobAt(1, 0)
		other.mkdir("shards")
		j.write("shards/2")
		pause(tr.ctx, 11*time.Minute)
		j.mkdir("markers")
		j.put("markers/1", nil)
		tr.flush(0)
		j.sync = true
		j.append("shards/2", []byte("end"))
		tr.nodes[0].link.cut(true, true)
		j.sync = false
		tr.within(time.Second, j, func() { j.put("markers/2", nil) })
		other.remove("shards/2")
		tr.nodes[0].link.cut(false, false)
		tr.flush(0)
		tr.parkedAre("/run/markers/2 0 ")
	})
}

func TestALostCopyKeepsItsSource(t *testing.T) {
	withJob(t, defaultPortal, 9, func(tr *training, setup *job) {
		setup.mkdir("in")
		setup.mkdir("out")
		setup.write("in/data")
		setup.stop(nil)
		cp, rm := tr.jobAt(0, 0), tr.jobAt(0, 0)
		cp.put("out/data", nil)
		tr.loseFile(cp, "out/data", func() {
			tr.within(time.Second, rm, func() { rm.remove("in/data") })
		})
		tr.parkedAre("/run/in/data 0 removal", "/run/out/data 10 ")
	})
}

// lock takes an exclusive lock on a new file.
func (tr *training) lock(j *job, name string) {
	j.put(name, nil)
	f := tr.openFile(j, name)
	tr.must(j.fs.TryLock(j.ctx, f.Ino(), fabric.Lock{Kind: fabric.LockFlock, Exclusive: true, End: fabric.LockEnd, Owner: 1, File: f}))
}

func TestALostLockStopsOnlyTheJobsThatItCovers(t *testing.T) {
	withJob(t, defaultPortal, 9, func(tr *training, setup *job) {
		setup.mkdir("locked")
		setup.mkdir("checkpoints")
		setup.stop(nil)
		holder, child, trainer := tr.jobAt(0, 0), tr.jobAt(0, 0), tr.jobAt(0, 0)
		child.start(holder.ctx)
		tr.lock(holder, "lock")
		child.put("locked/state", nil)
		trainer.put("checkpoints/log", nil)
		state, log := tr.openFile(child, "locked/state"), tr.openFile(trainer, "checkpoints/log")
		child.log(state)
		trainer.log(log)
		trainer.write("checkpoints/1")
		tr.flush(0)
		tr.nodes[0].link.cut(true, true)
		child.log(state)
		trainer.log(log)
		tr.within(time.Second, trainer, func() { trainer.put("checkpoints/1.done", nil) })
		pause(tr.ctx, 2*rights.DefaultLease)
		tr.lock(tr.jobAt(1, 0), "lock")
		tr.nodes[0].link.cut(false, false)
		pause(tr.ctx, rights.DefaultLease)
		tr.within(5*time.Second, trainer, func() {
			trainer.log(log)
			trainer.ok(log.Sync(trainer.ctx))
			trainer.write("checkpoints/2")
		})
		tr.parkedAre("/run/locked/state 10 ")
		tr.stoppedAre(child)
	})
}
