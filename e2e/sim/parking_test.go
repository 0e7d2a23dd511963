package sim

import (
	"bytes"
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// conflict is a file that is open at the first site, with a write that the hub lacks.
type conflict struct {
	*training
	name string
	open *keptOpen
}

// loseConflict cuts the first site off, and lets the second take a name from it. If deferred is set, the hub lacks the file too.
func (tr *training) loseConflict(dir string, deferred bool) *conflict {
	n, e := tr.nodes[0], newEditor(tr, dir)
	defer e.end()
	e.create()
	tr.flush(0)
	n.link.cut(true, true)
	c := &conflict{training: tr, name: dir + "/" + e.name}
	p, ino := n.running(tr.ctx), e.open.ino
	if deferred {
		c.name, ino = dir+"/new", e.make(e.dir, "new", fabric.TypeFile)
	}
	file, err := p.mount().Open(tr.ctx, ino, fabric.OpenWrite) // without a job, which would be stopped anyway
	tr.must(err)
	_, _, err = file.WriteAt(tr.ctx, []byte("ours"), 0)
	tr.must(err)
	c.open = n.keeper.keep(p, file)
	pause(tr.ctx, 2*rights.DefaultLease)
	j := tr.jobAt(1, 0)
	defer j.stop(nil)
	j.sync = true
	j.put("../"+c.name, []byte("their text"))
	tr.must(context.Cause(j.ctx))
	return c
}

// checkFenced checks that the old open fails, again and again, and that a new one works.
func (c *conflict) checkFenced() {
	c.t.Helper()
	p := c.nodes[0].running(c.ctx)
	pause(c.ctx, 10*time.Second) // for the parking
	if old, err := p.node.keeper.resume(p, c.open); code(err) != fabric.Fenced {
		c.must(err)
		for range 2 {
			_, _, wrote := old.WriteAt(c.ctx, []byte("more"), 4)
			for call, err := range map[string]error{"write": wrote, "fsync": old.Sync(c.ctx), "close": old.(awaitedFile).AwaitClose(c.ctx)} {
				if code(err) != fabric.Fenced {
					c.t.Errorf("%s of %s: %v, want it fenced", call, c.name, err)
				}
			}
		}
	}
	a, err := fsutil.Lookup(c.ctx, p.mount(), c.name)
	c.must(err)
	fresh, err := p.mount().Open(c.ctx, a.Ino, fabric.OpenWrite)
	c.must(err)
	kept := p.node.keeper.keep(p, fresh)
	p.node.crash(c.rng, false)
	p.node.restart(c.rng)
	fresh, err = p.node.keeper.resume(p.node.running(c.ctx), kept)
	c.must(err)
	_, _, err = fresh.Append(c.ctx, []byte("!"))
	c.must(err)
	c.must(fresh.Sync(c.ctx))
	c.must(fresh.Close(c.ctx))
	c.wantText(c.name, "their text!")
}

func (tr *training) wantText(name, want string) {
	tr.t.Helper()
	var got bytes.Buffer
	if err := fsutil.ReadFile(tr.ctx, tr.nodes[1].running(tr.ctx).mount(), name, &got); err != nil || got.String() != want {
		tr.t.Errorf("%s has %q, want %q; error: %v", name, got.String(), want, err)
	}
}

func TestParkingFailsTheOpensThatExisted(t *testing.T) {
	for what, deferred := range map[string]bool{"content": false, "name": true} {
		t.Run(what, func(t *testing.T) {
			withTraining(t, defaultPortal, func(tr *training) {
				c := tr.loseConflict("dir", deferred)
				tr.nodes[0].link.cut(false, false)
				c.checkFenced()
			})
		})
		t.Run(what+", with a crash at each step of a replay", func(t *testing.T) {
			for steps, served := 0, false; !served && !t.Failed(); steps++ {
				withTraining(t, defaultPortal, func(tr *training) {
					n, c := tr.nodes[0], tr.loseConflict("dir", deferred)
					n.crash(tr.rng, false)
					n.link.cut(false, false)
					served = n.beginAndCrash(tr.rng, steps)
					n.restart(tr.rng)
					c.checkFenced()
				})
			}
		})
	}
}

// An NFS client has no open to fail. It sends its uncommitted writes again once the verifier has changed.
func TestParkingLetsNFSWriteAgain(t *testing.T) {
	withTraining(t, defaultPortal, func(tr *training) {
		p, c := tr.nodes[0].running(tr.ctx), tr.loseConflict("dir", false)
		tr.nodes[0].link.cut(false, false)
		before := p.portal.Verifier()
		shared, err := p.portal.As(fabric.Cred{Commit: fabric.CommitReply}).Open(tr.ctx, c.open.ino, fabric.OpenWrite)
		tr.must(err)
		pause(tr.ctx, 10*time.Second)
		if p.spoke.Status().Parked != 1 || p.portal.Verifier() == before {
			t.Fatalf("%d files are parked, or the verifier has stayed", p.spoke.Status().Parked)
		}
		_, _, err = shared.WriteAt(tr.ctx, []byte("ours"), 0)
		tr.must(err)
		tr.flush(0)
		tr.wantText(c.name, "oursr text")
	})
}

// Another site's write is a conflict, even if it leaves the size and the mtime of this node's unanswered publish.
func TestAWriteThatLooksLikeTheOwnPublishIsAConflict(t *testing.T) {
	for _, off := range []int64{0, 5} { // within the published write, and beside it
		t.Run(fmt.Sprint(off), func(t *testing.T) {
			withTraining(t, defaultPortal, func(tr *training) {
				n, e := tr.nodes[0], newEditor(tr, "dir")
				defer e.end()
				e.create()
				e.write(0, 10)
				tr.flush(0)
				e.write(0, 2)
				n.atStep.Store(new(func(s step) {
					if s.kind == commandApplied && carries[*namespace.Publish](s) {
						e.write(10, 1)
						n.crash(tr.rng, false)
					}
				}))
				pause(tr.ctx, 2*rights.DefaultLease)
				n.atStep.Store(nil)

				other := tr.nodes[1].running(tr.ctx).mount()
				a, err := other.Stat(tr.ctx, e.open.ino)
				tr.must(err)
				file, err := other.Open(tr.ctx, a.Ino, fabric.OpenWrite)
				tr.must(err)
				theirs := bytes.Clone(e.want[:10])
				theirs[off]++
				_, _, err = file.WriteAt(tr.ctx, theirs[off:][:1], off)
				tr.must(err)
				_, err = other.SetAttr(tr.ctx, a.Ino, fabric.SetAttr{Set: fabric.SetMtime, Mtime: a.Mtime})
				tr.must(err)
				tr.flush(1)

				n.restart(tr.rng)
				tr.flush(0)
				tr.wantText("dir/file", string(theirs))
				tr.parkedAre("/dir/file 11 ")
			})
		})
	}
}

// In a new session, the hub keeps no file alive on which the node has yet to get a right. So it refuses the publish of a file that
// a rename has replaced, and that answer may come before the rename's.
func TestARefusalThatOvertakesItsRenameStopsNoJob(t *testing.T) {
	withTrainingAnd(t, defaultPortal, func(w *world) { w.config.Backlog = -1 }, func(tr *training) {
		n, j := tr.nodes[0], tr.jobAt(0, 0)
		defer j.stop(nil)
		tr.must(fsutil.MkdirAll(j.ctx, j.fs, "run"))
		j.put("tmp", nil)
		j.put("last", []byte("old"))
		dir, _, _ := j.find("last")
		tr.flush(0)
		n.link.cut(true, true)
		j.append("last", make([]byte, 100_000))
		tr.expelFirstSite()
		n.link.refused.Store(&[]string{"acquire", "missing", "put"})
		n.link.cut(false, false)
		_, err := j.fs.Lookup(j.ctx, dir, "tmp") // for the right on the directory
		tr.must(err)
		var unpublished atomic.Int64
		n.atStep.Store(new(func(s step) {
			if s.kind == commandApplied && carries[*namespace.Rename](s) {
				unpublished.Store(int64(n.running(tr.ctx).spoke.Status().Dirty))
				n.link.refused.Store(nil)
				pause(tr.ctx, 6*time.Second)
			}
		}))
		_, _, err = j.fs.Rename(j.ctx, dir, "tmp", dir, "last", fabric.RenameReplace)
		tr.must(err)
		if unpublished.Load() != 1 {
			t.Error("the replaced file had no unpublished writes")
		}
		tr.within(10*time.Second, j, func() { j.write("next") })
		tr.parkedAre()
	})
}

// The journal keeps only the first of two writes that the hub has.
func TestAPowerLossParksNoStartOfAPublishedFile(t *testing.T) {
	withJob(t, defaultPortal, 0, func(tr *training, j *job) {
		n := tr.nodes[0]
		j.put("log", nil)
		tr.flush(0)
		log := tr.openFile(j, "log")
		j.log(log)
		n.mu.Lock()
		early := n.disk.Crash(tr.rng, 100)
		n.mu.Unlock()
		pause(tr.ctx, time.Millisecond)
		j.log(log)
		tr.flush(0)
		n.crash(tr.rng, false)
		n.disk = early
		n.restart(tr.rng)
		tr.flush(0)
		tr.wantText("run/log", "line\nline\n")
		tr.parkedAre()
	})
}
