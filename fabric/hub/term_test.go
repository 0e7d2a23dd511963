package hub_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus/model"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// advance uses up inode numbers, so that the next inodes are in another bucket.
func (w *world) advance() {
	id := fabric.SessionID{1}
	do := func(c namespace.Command) namespace.Result {
		res, err := namespace.DecodeResult(w.state.apply(0, namespace.AppendCommand(nil, &c)))
		if err != nil || len(res.Ops) == 0 {
			w.t.Fatal(res.Verdict, err)
		}
		return res
	}
	epoch := do(namespace.Command{Ops: []namespace.Op{&namespace.OpenSession{ID: id, Node: "filler"}}}).Ops[0].Epoch
	file := &namespace.Make{Dir: fabric.RootIno, Spec: fabric.NodeSpec{Type: fabric.TypeFile}}
	c := namespace.Command{From: namespace.Origin{Session: id, Epoch: epoch, Seq: 1}}
	for range namespace.MaxOps {
		c.Ops = append(c.Ops, file)
	}
	do(c)
	do(namespace.Command{Ops: []namespace.Op{&namespace.CloseSession{ID: id, Epoch: epoch}}})
}

// TestNewTermAsksWhoMayHold: after a change of leader a node that is cut off holds up changes of what
// it may hold rights on, and no others.
func TestNewTermAsksWhoMayHold(t *testing.T) {
	run(t, model.Config{}, func(w *world) {
		a, b := w.open("a", nil), w.open("b", nil)
		dir := func(name string) fabric.Ino {
			_, r, err := a.do(&namespace.Make{Dir: fabric.RootIno, Name: name, Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755}})
			if err != nil || r.Code != fabric.OK {
				t.Fatal(r, err)
			}
			return r.Attr.Ino
		}
		near := dir("near")
		w.advance()
		far := dir("far")
		if near.Bucket() == far.Bucket() {
			t.Fatal("one bucket", near, far)
		}
		if r, _, err := b.acquire(near, rights.D); err != nil || r != rights.D {
			t.Fatal(r, err)
		}
		w.log.Depose() // b is cut off from here on
		time.Sleep(time.Second)
		w.log.Elect()
		synctest.Wait()
		elected := time.Now()
		s, err := w.hub.Resume(w.ctx, "a", a.ticket)
		if err != nil {
			t.Fatal(err)
		}
		a.Session = s
		a.make(far, "f", false)
		if took := time.Since(elected); took > time.Second {
			t.Error("what nobody may hold waits for", took)
		}
		done := make(chan time.Duration)
		go func() {
			a.make(near, "f", false)
			done <- time.Since(elected)
		}()
		renew := time.NewTicker(time.Second)
		defer renew.Stop()
		for {
			select {
			case took := <-done:
				if took < rights.ExpireAfter(rights.DefaultLease) || took > 18*time.Second {
					t.Error("what b may hold waits for", took)
				}
				return
			case <-renew.C:
				if _, err := s.Renew(w.ctx, 2, nil); err != nil {
					t.Error(err)
				}
			}
		}
	})
}
