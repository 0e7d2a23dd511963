package wire

import (
	"context"
	"sync"
	"testing"

	"google.golang.org/grpc"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// arrival is a command at the hub, which waits until it is told how it ends.
type arrival struct {
	piped bool
	end   chan error
}

// busyConn is a session with one command in progress, so that further ones go by the pipeline.
type busyConn struct {
	*Conn
	t        *testing.T
	arrivals chan arrival
	calls    sync.WaitGroup
}

func newBusyConn(t *testing.T) *busyConn {
	w := newWorld(t, Config{})
	c := &busyConn{t: t, arrivals: make(chan arrival)}
	w.hub.session.apply = func(ctx context.Context, cmd namespace.Command) (namespace.Result, error) {
		method, _ := grpc.Method(ctx)
		a := arrival{method == pb.Fabric_Pipeline_FullMethodName, make(chan error, 1)}
		c.arrivals <- a
		return namespace.Result{Verdict: namespace.Applied, Ops: []namespace.OpResult{{Cookie: fabric.Cookie(cmd.From.Seq)}}}, <-a.end
	}
	c.Conn = w.connect(t)
	c.send(context.Background(), 1000, fabric.OK)
	first := c.arrived(false)
	t.Cleanup(func() {
		first.end <- nil
		c.calls.Wait()
	})
	return c
}

// send sends a command that must get its own result, or fail with a code. done is closed then.
func (c *busyConn) send(ctx context.Context, seq uint32, want fabric.Code) (done chan struct{}) {
	done = make(chan struct{})
	c.calls.Go(func() {
		defer close(done)
		from := namespace.Origin{Session: fabric.SessionID{1}, Epoch: 1, Seq: seq}
		_, res, err := c.Apply(ctx, namespace.Command{From: from, Ops: []namespace.Op{&namespace.NextCookie{Dir: 1}}})
		if fabric.CodeOf(err) != want || err == nil && res.Ops[0].Cookie != fabric.Cookie(seq) {
			c.t.Errorf("command %d: %+v, %v; want %v", seq, res, err, want)
		}
	})
	return done
}

func (c *busyConn) arrived(piped bool) arrival {
	c.t.Helper()
	a := <-c.arrivals
	if a.piped != piped {
		c.t.Errorf("a command came by the pipeline: %v, want %v", a.piped, piped)
	}
	return a
}

// The command of the last slot is answered while those of all others wait.
func TestPipelineHoldsNobodyUp(t *testing.T) {
	c := newBusyConn(t)
	for seq := range uint32(namespace.Slots - 1) {
		c.send(context.Background(), seq+1, fabric.OK)
	}
	for range namespace.Slots - 1 {
		defer close(c.arrived(true).end)
	}
	last := c.send(t.Context(), 999, fabric.OK)
	c.arrived(true).end <- nil
	<-last
}

func TestPipelineLeavesErrorsToApply(t *testing.T) {
	c := newBusyConn(t)
	done := c.send(t.Context(), 1, fabric.Fenced)
	c.arrived(true).end <- fabric.Fenced
	c.arrived(false).end <- fabric.Fenced
	<-done
}

func TestPipelineBreaks(t *testing.T) {
	c := newBusyConn(t)
	opener, cancel := context.WithCancel(t.Context())
	gone := c.send(opener, 1, fabric.Canceled)
	defer close(c.arrived(true).end)
	other := c.send(t.Context(), 2, fabric.OK)
	defer close(c.arrived(true).end)
	cancel()
	<-gone
	c.arrived(false).end <- nil
	<-other
	next := c.send(t.Context(), 3, fabric.OK)
	c.arrived(true).end <- nil
	<-next
}
