package sim

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/internal/testenv"
)

// A program on a kept mount goes on changing an open file while its node fails at one step of a publish after another. Nobody else
// writes. So each call succeeds, nothing is parked, and the file ends up with every change, synced or not.

// The first seeds have each mishap on both kinds of portal.
func TestFirstOpenFiles(t *testing.T) { runOpenFileSeeds(t, 0, 2*uint64(mishaps)) }

// In seed 158, the node's own chmods in a new session come between a publish and the change that follows it.
func TestOpenFilesThatOnceFailed(t *testing.T) { runOpenFileSeeds(t, 158, 1) }

// TestSimOpenFiles takes the variables of TestSim.
func TestSimOpenFiles(t *testing.T) {
	testenv.Long(t)
	first, count := chosenSeeds(80)
	runOpenFileSeeds(t, first, count)
}

// mishap is what happens to the node at a step.
type mishap uint8

const (
	quickRestart mishap = iota // it crashes, and continues its session
	secondCrash                // it crashes again during its replay
	lateRestart                // it crashes, and its session ends
	lostReplies                // it hears nothing until its session has ended
	mishaps
)

// publishSteps is more than a publish has, with the writes that come meanwhile.
const publishSteps = 20

func runOpenFileSeeds(t *testing.T, first, count uint64) {
	eachSeed(t, first, count, func(t *testing.T, seed uint64) {
		for steps := 0; steps < publishSteps && !t.Failed(); steps++ {
			withTraining(t, seed+uint64(steps)<<32, func(tr *training) {
				tr.writeThrough(mishap(seed/2%uint64(mishaps)), steps)
				for _, wrong := range tr.wrong {
					t.Error(wrong)
				}
			})
		}
	})
}

// writeThrough writes one file, with a mishap so many steps into one of its publishes.
func (tr *training) writeThrough(what mishap, steps int) {
	n := tr.nodes[0]
	e := newEditor(tr, "dir")
	defer e.end()
	e.create()
	for range tr.rng.IntN(2) * tr.rng.IntN(60) { // it may not be the first publish
		e.edit()
	}
	struck, over := make(chan struct{}), make(chan struct{})
	r := rand.New(rand.NewPCG(tr.rng.Uint64(), 0))
	beginsPublish := func(s step) bool { return s.kind == beforePut || carries[*namespace.Publish](s) }
	n.strikeAt(steps, beginsPublish, func() {
		close(struck)
		n.suffer(what, r, over)
	})
	for !isClosed(struck) && !tr.t.Failed() {
		e.edit()
	}
	for range tr.rng.IntN(8) {
		e.edit()
	}
	e.finish()
	if tr.t.Failed() {
		tr.t.Logf("at step %d of the publish; the last calls: %v", steps, e.calls[max(0, len(e.calls)-20):])
		return
	}
	<-over
	tr.flush(0)
	pause(tr.ctx, 10*time.Second) // until the node has cleared its dirty markers
	var got bytes.Buffer
	err := fsutil.ReadFile(tr.ctx, tr.nodes[1].running(tr.ctx).mount(), e.dirName+"/"+e.name, &got)
	if err != nil || !bytes.Equal(got.Bytes(), e.want) {
		tr.t.Errorf("another site reads other bytes: %d, want %d; error: %v", got.Len(), len(e.want), err)
	}
	if tr.parkedAre(); tr.t.Failed() {
		tr.t.Logf("at step %d of the publish; the last calls: %v", steps, e.calls[max(0, len(e.calls)-20):])
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// suffer begins a mishap, and closes over at its end.
func (n *node) suffer(what mishap, r *rand.Rand, over chan<- struct{}) {
	if what == lostReplies {
		n.link.cut(false, true)
	} else {
		n.crash(r, false)
	}
	n.w.bg.Go(func() {
		defer close(over)
		if what == lostReplies {
			pause(n.w.ctx, 100*time.Millisecond) // what is on its way arrives
			n.link.cut(true, true)
		}
		if what == lateRestart || what == lostReplies {
			n.w.expelFirstSite()
		}
		if what == lostReplies {
			n.link.cut(false, false)
			return
		}
		pause(n.w.ctx, between(r, time.Millisecond, 200*time.Millisecond))
		if what == secondCrash {
			n.beginAndCrash(r, r.IntN(12))
		}
		n.restart(r)
	})
}

// expelFirstSite makes the second site need a right of the first, which does not answer and so loses its session.
func (w *world) expelFirstSite() {
	other := w.nodes[1].running(w.ctx).portal.As(fabric.Root())
	if _, _, err := other.Make(w.ctx, fabric.RootIno, "unrelated", fabric.NodeSpec{Type: fabric.TypeFile}); err != nil {
		w.fail("the second site: %v", err)
	}
	pause(w.ctx, rights.DefaultLease)
}

// beginAndCrash starts a process, and crashes it after some steps, or else once it serves. It reports whether it got that far.
func (n *node) beginAndCrash(r *rand.Rand, steps int) (served bool) {
	crash := sync.OnceFunc(func() { n.crash(r, false) })
	n.strikeAt(steps, anyStep, crash)
	served = n.begin() == nil
	n.atStep.Store(nil)
	crash()
	return served
}

// editor is a program that keeps one file open.
type editor struct {
	*training
	ctx     context.Context // of its process group
	end     func()
	largest int // write

	dirName, name string
	dir           fabric.Ino
	open          *keptOpen
	want          []byte
	calls         []string
}

func newEditor(tr *training, dirName string) *editor {
	j := &job{commit: fabric.CommitSync}
	j.start(tr.ctx)
	largest := []int{100, 6000}[tr.rng.IntN(2)] // a small file travels in its publish
	return &editor{training: tr, ctx: j.ctx, end: func() { j.stop(nil) }, largest: largest, dirName: dirName, name: "file"}
}

// call makes a call that must succeed. It repeats one that was in flight at a crash, and a change of names or attributes whose
// result has been lost.
func (e *editor) call(what string, do func(ctx context.Context, p *process, again bool) error) {
	e.calls = append(e.calls, what)
	for again := false; !e.t.Failed(); again = true {
		p := e.nodes[0].running(e.ctx)
		ctx, cancel := context.WithCancel(e.ctx)
		stop := context.AfterFunc(p.ctx, cancel)
		err := do(ctx, p, again)
		stop()
		cancel()
		outcomeUnknown := e.hasLostReply(err) && what != "fsync" && what != "close" && what != "write"
		if p.ctx.Err() != nil || outcomeUnknown {
			continue
		}
		if err != nil {
			e.t.Errorf("%s: %v", what, err)
		}
		return
	}
}

// onFile makes a call through the descriptor.
func (e *editor) onFile(what string, do func(context.Context, fabric.File) error) {
	e.call(what, func(ctx context.Context, p *process, _ bool) error {
		file, err := p.node.keeper.resume(p, e.open)
		if err != nil {
			return err
		}
		return do(ctx, file)
	})
}

func (e *editor) make(dir fabric.Ino, name string, typ fabric.Type) (ino fabric.Ino) {
	e.call("create", func(ctx context.Context, p *process, again bool) error {
		a, _, err := p.mount().Make(ctx, dir, name, fabric.NodeSpec{Type: typ, Mode: 0o755})
		if again && code(err) == fabric.Exist {
			a, err = p.mount().Lookup(ctx, dir, name)
		}
		ino = a.Ino
		return err
	})
	return ino
}

func (e *editor) create() {
	e.dir = e.make(fabric.RootIno, e.dirName, fabric.TypeDir)
	e.call("look", func(ctx context.Context, p *process, _ bool) error { // see expelFirstSite
		_, err := p.mount().Stat(ctx, fabric.RootIno)
		return err
	})
	ino := e.make(e.dir, e.name, fabric.TypeFile)
	e.call("open", func(ctx context.Context, p *process, _ bool) error {
		file, err := p.mount().Open(ctx, ino, fabric.OpenWrite)
		if err == nil {
			e.open = p.node.keeper.keep(p, file)
		}
		return err
	})
}

// edit makes one random change, after a pause.
func (e *editor) edit() {
	e.wait(60 * time.Millisecond)
	somewhere, length := e.rng.IntN(len(e.want)+1), 1+e.rng.IntN(e.largest)
	switch x := e.rng.IntN(40); {
	case x < 20:
		e.write(len(e.want), length)
	case x < 28:
		e.write(somewhere, length)
	case x < 30:
		size := max(0, len(e.want)+e.largest-3*length)
		e.setAttr("truncate", fabric.SetAttr{Set: fabric.SetSize, Size: int64(size)})
		e.want = append(e.want, make([]byte, e.largest)...)[:size]
	case x < 32:
		e.onFile("punch", func(ctx context.Context, f fabric.File) error {
			_, err := f.Punch(ctx, int64(somewhere), int64(length))
			return err
		})
		clear(e.want[somewhere:min(somewhere+length, len(e.want))])
	case x < 33:
		e.setAttr("utimes", fabric.SetAttr{Set: fabric.SetMtime, Mtime: 1e18})
	case x < 35:
		e.setAttr("chmod", fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600 | uint16(e.rng.IntN(8))})
	case x < 37:
		e.rename()
	case x < 39:
		e.closeCopy()
		e.make(e.dir, fmt.Sprint("marker", len(e.calls)), fabric.TypeFile)
	default:
		e.onFile("fsync", func(ctx context.Context, f fabric.File) error { return f.Sync(ctx) })
	}
}

func (e *editor) write(off, length int) {
	data := make([]byte, length)
	newStream(e.rng.Uint64(), 0).Read(data)
	e.onFile("write", func(ctx context.Context, f fabric.File) error {
		_, _, err := f.WriteAt(ctx, data, int64(off))
		return err
	})
	e.want = slices.Concat(e.want[:off], data, e.want[min(off+length, len(e.want)):])
}

func (e *editor) setAttr(what string, set fabric.SetAttr) {
	e.call(what, func(ctx context.Context, p *process, _ bool) error {
		_, err := p.mount().SetAttr(ctx, e.open.ino, set)
		return err
	})
}

func (e *editor) rename() {
	to := fmt.Sprint("file", len(e.calls))
	e.call("rename", func(ctx context.Context, p *process, again bool) error {
		_, _, err := p.mount().Rename(ctx, e.dir, e.name, e.dir, to, fabric.RenameReplace)
		if again && code(err) == fabric.NotExist {
			return nil
		}
		return err
	})
	e.name = to
}

// closeCopy closes a copy of the descriptor, as a child does that exits.
func (e *editor) closeCopy() {
	e.onFile("close", func(ctx context.Context, f fabric.File) error { return f.(awaitedFile).AwaitClose(ctx) })
}

func (e *editor) finish() {
	e.closeCopy()
	e.onFile("release", func(ctx context.Context, f fabric.File) error { return f.Close(ctx) })
	e.rename()
}

// The seeds seldom send a chmod straight to the hub while the file has unpublished writes.
func TestAChangeWhoseReplyIsLostParksNothing(t *testing.T) {
	for what := range mishaps {
		withTrainingAnd(t, defaultPortal, func(w *world) { w.config.Backlog = -1 }, func(tr *training) {
			n, e := tr.nodes[0], newEditor(tr, "dir")
			defer e.end()
			e.create()
			e.write(0, 10)
			over := make(chan struct{})
			isApplied := func(s step) bool { return s.kind == commandApplied && carries[*namespace.SetAttr](s) }
			n.strikeAt(0, isApplied, func() { n.suffer(what, rand.New(rand.NewPCG(1, 1)), over) })
			e.setAttr("chmod", fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600})
			e.write(10, 10)
			e.finish()
			<-over
			tr.flush(0)
			tr.wantText("dir/"+e.name, string(e.want))
			tr.parkedAre()
		})
	}
}

// The node has a change that follows newer writes than its unanswered publish, and its new session is slow to get W.
func TestAPublishWhoseReplyIsLostCostsNoLaterChange(t *testing.T) {
	for _, seed := range []uint64{defaultPortal, durablePortal} {
		withTraining(t, seed, func(tr *training) {
			n, e := tr.nodes[0], newEditor(tr, "dir")
			defer e.end()
			e.create()
			for i := range 10 { // the node keeps the directory, while the file's dirty marker goes
				pause(tr.ctx, time.Second)
				e.make(e.dir, fmt.Sprint(i), fabric.TypeFile)
			}
			tr.flush(0)
			applied := make(chan struct{})
			isApplied := func(s step) bool { return s.kind == commandApplied && carries[*namespace.Publish](s) }
			n.strikeAt(0, isApplied, func() {
				n.link.cut(true, true)
				close(applied)
			})
			e.write(0, 10)
			<-applied
			e.write(10, 10)
			e.closeCopy()
			e.make(e.dir, "marker", fabric.TypeFile)
			tr.expelFirstSite()
			n.link.refused.Store(&[]string{"acquire"})
			n.link.cut(false, false)
			pause(tr.ctx, 10*time.Second)
			n.link.refused.Store(nil)
			e.finish()
			tr.flush(0)
			pause(tr.ctx, 10*time.Second)
			tr.wantText("dir/"+e.name, string(e.want))
			tr.wantText("dir/marker", "")
			tr.parkedAre()
		})
	}
}

func TestAChangeThatWaitsItsTurnOutlastsTheSession(t *testing.T) {
	withTraining(t, defaultPortal, func(tr *training) {
		n, e := tr.nodes[0], newEditor(tr, "dir")
		defer e.end()
		e.create()
		tr.flush(0)
		n.link.cut(true, true)
		deferred := e.make(e.dir, "new", fabric.TypeFile)
		tr.bg.Go(func() {
			tr.expelFirstSite()
			n.link.cut(false, false)
		})
		tr.must(n.running(tr.ctx).mount().SetXattr(e.ctx, deferred, "user.a", []byte("b"), 0))
		tr.parkedAre()
	})
}
