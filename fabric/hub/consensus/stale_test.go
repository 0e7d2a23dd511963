package consensus

import (
	"fmt"
	"io"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
)

// held is a transport whose answers can be kept back: they have been given, and have not come.
type held struct {
	*raft.InmemTransport

	mu    sync.Mutex                      // guards the fields below
	hold  map[raft.ServerID]chan struct{} // closed when the answers of that one come
	apart bool                            // nothing new gets through
}

// AppendEntriesPipeline implements raft.Transport: all goes by AppendEntries.
func (h *held) AppendEntriesPipeline(raft.ServerID, raft.ServerAddress) (raft.AppendPipeline, error) {
	return nil, raft.ErrPipelineReplicationNotSupported
}

// AppendEntries implements raft.Transport.
func (h *held) AppendEntries(id raft.ServerID, target raft.ServerAddress, args *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	h.mu.Lock()
	apart := h.apart
	h.mu.Unlock()
	if apart {
		return raft.ErrTransportShutdown
	}
	err := h.InmemTransport.AppendEntries(id, target, args, resp)
	h.mu.Lock()
	wait := h.hold[id]
	h.mu.Unlock()
	if wait != nil {
		<-wait
	}
	return err
}

// slow is a log whose disk can stand still.
type slow struct {
	*raft.InmemStore
	mu    sync.Mutex // guards gate
	gate  chan struct{}
	stuck chan struct{} // a write waits; room for one
}

// StoreLogs implements raft.LogStore.
func (s *slow) StoreLogs(l []*raft.Log) error {
	s.mu.Lock()
	gate := s.gate
	s.mu.Unlock()
	if gate != nil {
		s.stuck <- struct{}{}
		<-gate
	}
	return s.InmemStore.StoreLogs(l)
}

// nothing is a machine without a state.
type nothing struct{}

func (nothing) Apply(*raft.Log) any                 { return nil }
func (nothing) Snapshot() (raft.FSMSnapshot, error) { return nil, io.EOF }
func (nothing) Restore(r io.ReadCloser) error       { return r.Close() }

// staleLeader makes a leader whose followers have elected another, who has committed an entry, while it
// has two of their earlier answers before it: what is asked of it now is answered from the past, unless
// the question makes sure. It gives that leader and lets the second answer come once it is called.
func staleLeader(t *testing.T) (old *raft.Raft, second func()) {
	var conf raft.Configuration
	var nodes []*raft.Raft
	var trans []*held
	disk := &slow{InmemStore: raft.NewInmemStore(), stuck: make(chan struct{}, 1)}
	for i := range 3 {
		addr, tr := raft.NewInmemTransport("")
		trans = append(trans, &held{InmemTransport: tr, hold: map[raft.ServerID]chan struct{}{}})
		conf.Servers = append(conf.Servers, raft.Server{ID: raft.ServerID(fmt.Sprint("n", i)), Address: addr})
	}
	for i, a := range trans {
		for j, b := range trans {
			if i != j {
				a.Connect(conf.Servers[j].Address, b.InmemTransport)
			}
		}
	}
	for i, tr := range trans {
		c := raft.DefaultConfig()
		c.LocalID, c.Logger = conf.Servers[i].ID, hclog.NewNullLogger()
		if i > 0 { // the first one stands for election first
			c.HeartbeatTimeout, c.ElectionTimeout = 3*time.Second, 3*time.Second
		}
		var logs raft.LogStore = raft.NewInmemStore()
		if i == 0 {
			logs = disk
		}
		stable := raft.NewInmemStore()
		snaps := raft.NewInmemSnapshotStore()
		if err := raft.BootstrapCluster(c, logs, stable, snaps, tr, conf); err != nil {
			t.Fatal(err)
		}
		r, err := raft.NewRaft(c, nothing{}, logs, stable, snaps, tr)
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, r)
		t.Cleanup(func() { r.Shutdown().Error() })
	}
	old = nodes[0]
	for old.State() != raft.Leader {
		time.Sleep(10 * time.Millisecond)
	}
	if err := old.Barrier(0).Error(); err != nil {
		t.Fatal(err)
	}

	// Both followers answer, and the answers are in flight.
	first, later := make(chan struct{}), make(chan struct{})
	tr := trans[0]
	tr.mu.Lock()
	tr.hold["n1"], tr.hold["n2"] = first, later
	tr.mu.Unlock()
	time.Sleep(500 * time.Millisecond)
	tr.mu.Lock()
	tr.apart = true
	tr.mu.Unlock()
	for _, other := range trans[1:] {
		other.Disconnect(conf.Servers[0].Address)
	}
	// The leader's disk stands still, and with it the loop that would notice.
	gate := make(chan struct{})
	disk.mu.Lock()
	disk.gate = gate
	disk.mu.Unlock()
	go old.Apply([]byte("never"), 0)
	<-disk.stuck

	next := func() *raft.Raft {
		for {
			for _, r := range nodes[1:] {
				if r.State() == raft.Leader {
					return r
				}
			}
			time.Sleep(10 * time.Millisecond)
		}
	}()
	if err := next.Apply([]byte("newer"), 0).Error(); err != nil {
		t.Fatal(err)
	}
	disk.mu.Lock()
	disk.gate = nil
	disk.mu.Unlock()
	close(first) // one answer comes: it seems to have a majority
	synctest.Wait()
	close(gate)
	synctest.Wait()
	return old, func() { close(later) }
}

// Why a read waits for an entry of its own: raft's VerifyLeader takes answers that were given before
// it was asked. A barrier cannot be answered from the past.
func TestOldAnswersProveNothing(t *testing.T) {
	ask := func(t *testing.T, question func(r *raft.Raft) error) (err error) {
		synctest.Test(t, func(t *testing.T) {
			old, second := staleLeader(t)
			answer := make(chan error, 1)
			go func() { answer <- question(old) }()
			synctest.Wait()
			second()
			err = <-answer
		})
		return err
	}
	t.Run("VerifyLeader", func(t *testing.T) {
		if err := ask(t, func(r *raft.Raft) error { return r.VerifyLeader().Error() }); err != nil {
			t.Errorf("it was not fooled (%v): the schedule shows nothing about Barrier any more", err)
		}
	})
	t.Run("Barrier", func(t *testing.T) {
		if err := ask(t, func(r *raft.Raft) error { return r.Barrier(0).Error() }); err == nil {
			t.Error("a leader that had been replaced confirmed itself")
		}
	})
}
