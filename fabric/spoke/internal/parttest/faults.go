package parttest

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
	"github.com/spokefs/spokefs/storage/disk"
)

// Fault is a point at which a test can delay a call or make it fail. The zero value lets all calls pass.
type Fault struct{ hook atomic.Pointer[func() error] }

// Set makes each call run hook, and fail with its error.
func (f *Fault) Set(hook func() error) { f.hook.Store(&hook) }

// Fail makes all calls fail with err, or pass again if err is nil.
func (f *Fault) Fail(err error) { f.Set(func() error { return err }) }

// Freeze makes calls wait until thaw is called or the test ends.
func (f *Fault) Freeze(t *testing.T) (thaw func()) {
	frozen, thaw := context.WithCancel(t.Context())
	f.Set(func() error {
		<-frozen.Done()
		return nil
	})
	return thaw
}

// Pass takes one call through the point.
func (f *Fault) Pass() error {
	if hook := f.hook.Load(); hook != nil {
		return (*hook)()
	}
	return nil
}

func (n *Node) diskFault(op disk.Op, name string) error {
	if op == disk.OpWrite && strings.HasSuffix(name, ".journal") {
		return n.JournalWrite.Pass()
	}
	return nil
}

type faultyHub struct {
	remote.Hub
	node *Node
}

// Apply implements remote.Hub.
func (h faultyHub) Apply(ctx context.Context, c namespace.Command) ([]rights.Grant, namespace.Result, error) {
	if err := h.node.Command.Pass(); err != nil {
		return nil, namespace.Result{}, err
	}
	grants, res, err := h.Hub.Apply(ctx, c)
	if lost := h.node.Reply.Pass(); lost != nil {
		return nil, namespace.Result{}, lost
	}
	return grants, res, err
}

// Renew implements remote.Hub.
func (h faultyHub) Renew(ctx context.Context, dropped fabric.Term, open []fabric.Ino) (rights.Lease, error) {
	if err := h.node.Renewal.Pass(); err != nil {
		return rights.Lease{}, err
	}
	return h.Hub.Renew(ctx, dropped, open)
}

// EndSession ends the node's session at the hub. The node finds out at its next renewal.
func (n *Node) EndSession() {
	n.t.Helper()
	n.Must(n.Hub.Current().Hub.Close(n.t.Context()))
}

// Restart kills the node, and returns its next process, which has not replayed the journal yet.
func (n *Node) Restart() *Node {
	left := n.copyDisk()
	n.Stop()
	n.Wait()
	return start(n.t, n.Server, left, n.Hub.Current().Ticket)
}

func (n *Node) copyDisk() *disk.Mem { return n.disk.Crash(rand.New(rand.NewPCG(1, 1)), 100) }

// Replayable returns the note of each record of a type that a replay would find if the node were killed now.
func (n *Node) Replayable(typ journal.Type) (notes []string) {
	n.t.Helper()
	j, err := journal.Open(journal.Config{}, n.copyDisk(), n.Hub.Namespace)
	n.Must(err)
	defer j.Close()
	all := j.TakeNotes()
	n.Must(j.Replay(func(r journal.Record, _ journal.Place) error {
		if r.Type == typ {
			notes = append(notes, string(all[r.Seq]))
		}
		return nil
	}))
	return notes
}
