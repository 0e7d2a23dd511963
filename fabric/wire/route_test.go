package wire

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage/mem"
)

// second starts another node of w's hub, which has the same session.
func (w *world) second(t *testing.T) (*fakeHub, string, func()) {
	hub := &fakeHub{ca: w.hub.ca, ticket: w.hub.ticket, info: w.hub.info, owner: w.id.Peer().String(),
		session: &fakeSession{blobs: mem.New(w.hasher), usage: fabric.Usage{Bytes: 2}}}
	addr, stop := serve(t, Config{}, hub, "127.0.0.1:0")
	return hub, addr, stop
}

// A call goes to the node that leads: by the word of another, and where one is gone.
func TestCallsFindTheLeader(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	_, addr, stop := w.second(t)
	w.hub.session.err = fabric.Unavailable // its term has ended, as the session sees it
	w.hub.refuse = &Elsewhere{Hub: addr}
	if _, err := c.StatFS(t.Context(), 0); !errors.Is(err, fabric.Unavailable) {
		t.Fatalf("the old leader: %v", err)
	}
	if u, err := c.StatFS(t.Context(), 0); err != nil || u.Bytes != 2 {
		t.Fatalf("the new leader: %+v, %v", u, err)
	}
	noise(t, w, c, 1, 100) // content too
	w.hub.mu.Lock()
	w.hub.session.err, w.hub.refuse = nil, nil
	w.hub.mu.Unlock()
	stop()
	if u, err := c.StatFS(t.Context(), 0); err != nil || u.Bytes != 0 {
		t.Fatalf("after the new one went away: %+v, %v", u, err)
	}
}

// An idle node makes no other call until its next renewal, and the new leader's recalls must not wait for that.
func TestEventsFindTheLeader(t *testing.T) {
	w := newWorld(t, Config{})
	w.connect(t)
	follower, addr, _ := w.second(t)
	follower.refuse = &Elsewhere{Hub: w.addr}
	w.hub.session.events = []rights.Message{&rights.Waiting{Ino: 7}}
	client, err := Dial(Config{}, identity.ClientTLS(w.id), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c := client.conn(testNamespace, w.hub.ticket)
	for attempt, want := range []error{fabric.Unavailable, nil} {
		for _, err := range c.Events(t.Context()) {
			if !errors.Is(err, want) {
				t.Errorf("attempt %d: got %v, want %v", attempt, err, want)
			}
			break
		}
	}
}

// Content is to be had from any node, while none leads.
func TestContentNeedsNoLeader(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	w.hub.mu.Lock()
	w.hub.session.err, w.hub.refuse, w.hub.content = fabric.Unavailable, fabric.Unavailable, w.hub.session.blobs
	w.hub.mu.Unlock()
	if _, err := c.StatFS(t.Context(), 0); !errors.Is(err, fabric.Unavailable) {
		t.Fatalf("without a leader: %v", err)
	}
	noise(t, w, c, 1, 100)
}

// A node that does not answer any more holds nobody up for longer than a renewal takes.
func TestCallsLeaveAFrozenNode(t *testing.T) {
	w := newWorld(t, Config{})
	w.connect(t)
	_, addr, _ := w.second(t)
	frozen, err := net.Listen("tcp", "127.0.0.1:0") // the kernel accepts for it
	if err != nil {
		t.Fatal(err)
	}
	defer frozen.Close()
	client, err := Dial(Config{}, identity.ClientTLS(w.id), frozen.Addr().String(), addr)
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	c := client.conn(testNamespace, w.hub.ticket)
	waits := make(chan error, 1)
	go func() {
		u, err := c.StatFS(t.Context(), 0)
		if err == nil && u.Bytes != 2 {
			err = errors.New("the wrong node")
		}
		waits <- err
	}()
	for renewed := false; !renewed; {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		_, err := c.Renew(ctx, 0, nil)
		renewed = err == nil
		cancel()
	}
	if err := <-waits; err != nil {
		t.Errorf("a call that had been sent there: %v", err)
	}
}

// A renewal needs no timeout to get past nodes that say nothing, even if the new leader is elected only after the first search.
func TestALateRenewalFindsTheLeader(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	silent, silentAddr, _ := w.second(t)
	next, nextAddr, _ := w.second(t)
	w.hub.session.beforeRenew = func(ctx context.Context) { <-ctx.Done() }
	silent.session.beforeRenew = w.hub.session.beforeRenew
	next.session.lease.Term = 7
	next.session.beforeRenew = func(context.Context) {
		next.session.mu.Lock()
		defer next.session.mu.Unlock()
		if next.session.err = nil; next.session.calls == 0 {
			next.session.err = fabric.Unavailable
		}
	}
	if err := w.client.SetHubs([]string{w.addr, silentAddr, nextAddr}); err != nil {
		t.Fatal(err)
	}
	if lease, err := c.Renew(t.Context(), 0, nil); err != nil || lease.Term != 7 {
		t.Errorf("got %+v, %v", lease, err)
	}
}

// A node that gives a wrong answer at once holds the session no longer than a silent one.
func TestAFailedRenewalFindsTheLeader(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	_, addr, _ := w.second(t)
	if err := w.client.SetHubs([]string{w.addr, addr}); err != nil {
		t.Fatal(err)
	}
	w.hub.session.err = fabric.Unavailable
	old := w.client.leaderOf(testNamespace)
	c.Renew(t.Context(), 0, nil)
	<-old.ctx.Done()
	if u, err := c.StatFS(t.Context(), 0); err != nil || u.Bytes != 2 {
		t.Errorf("got %+v, %v", u, err)
	}
}

// Leaving the leader would cancel all calls there.
func TestOnlyAFailedNodeIsLeft(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	follower, addr, _ := w.second(t)
	if err := w.client.SetHubs([]string{w.addr, addr}); err != nil {
		t.Fatal(err)
	}
	leader := w.client.leaderOf(testNamespace)

	asked := make(chan struct{}, 100)
	follower.session.err = fabric.Unavailable
	follower.session.beforeRenew = func(context.Context) { asked <- struct{}{} }
	w.hub.session.beforeRenew = func(context.Context) {
		<-asked
		<-asked // so the client has had the first answer
	}
	if _, err := c.Renew(t.Context(), 0, nil); err != nil || leader.ctx.Err() != nil {
		t.Errorf("after a slow renewal: got %v, and the calls at the leader got %v", err, leader.ctx.Err())
	}

	gone, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := c.fabric.Pipeline(gone); err == nil || leader.ctx.Err() != nil {
		t.Errorf("after a cancelled stream: got %v, and the calls at the leader got %v", err, leader.ctx.Err())
	}
}

func TestHubNodesJoin(t *testing.T) {
	w := newWorld(t, Config{})
	got, cluster, err := JoinHub(t.Context(), Config{}, w.hub.token, []byte("who"))
	if err != nil || string(got) != "who" || cluster != "cluster" {
		t.Errorf("%q, %q, %v", got, cluster, err)
	}
	stranger := w.hub.token
	stranger.Secret = make([]byte, 20)
	if _, _, err := JoinHub(t.Context(), Config{}, stranger, nil); !errors.Is(err, fabric.Denied) {
		t.Errorf("a token of nobody: %v", err)
	}
}

func TestHubsAreReplaced(t *testing.T) {
	w := newWorld(t, Config{})
	c := w.connect(t)
	_, addr, _ := w.second(t)
	if err := w.client.SetHubs(nil); !errors.Is(err, fabric.Invalid) {
		t.Errorf("no hub: %v", err)
	}
	if err := w.client.SetHubs([]string{addr}); err != nil {
		t.Fatal(err)
	}
	if u, err := c.StatFS(t.Context(), 0); err != nil || u.Bytes != 2 {
		t.Errorf("%+v, %v", u, err)
	}
}
