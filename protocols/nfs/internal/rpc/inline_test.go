package rpc

import (
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// serveWith serves a connection whose calls run f. ended is closed when the server is done with it.
func serveWith(t *testing.T, f func(ctx context.Context, r *Request)) (client net.Conn, ended chan struct{}) {
	s := testServer()
	all := Programs{ProgramNFS: {Low: 3, High: 3, Call: func(ctx context.Context, r *Request) uint32 {
		f(ctx, r)
		r.Out.Uint32(0)
		return AcceptSuccess
	}}}
	client, server := net.Pipe()
	ended = make(chan struct{})
	go func() {
		defer close(ended)
		s.Serve(t.Context(), server, netip.Addr{}, all.Answer)
	}()
	return client, ended
}

func TestNoWaitHoldsUpAConnection(t *testing.T) {
	for name, c := range map[string]struct {
		announce func(context.Context, *Request)
		delay    time.Duration // simulated
	}{
		"with the context": {func(ctx context.Context, _ *Request) { ctx.Done() }, 0},
		"with a child":     {func(ctx context.Context, _ *Request) { _, cancel := context.WithCancel(ctx); cancel() }, 0},
		"in a change":      {func(ctx context.Context, r *Request) { r.WithoutDeadline(ctx) }, 0},
		"unannounced":      {func(context.Context, *Request) {}, stallCheck},
	} {
		synctest.Test(t, func(t *testing.T) {
			gate := make(chan struct{})
			client, ended := serveWith(t, func(ctx context.Context, r *Request) {
				if r.XID > 0 {
					c.announce(ctx, r)
					<-gate
				}
			})
			began := time.Now()
			for xid := 50; xid >= 0; xid-- {
				sendTo(client, callOf(uint32(xid)))
			}
			if xid := recvFrom(t, client); xid != 0 || time.Since(began) > c.delay {
				t.Errorf("behind 50 calls that wait %s, call %d is answered after %v", name, xid, time.Since(began))
			}
			client.Close()
			synctest.Wait()
			select {
			case <-ended:
				t.Errorf("%s: the connection has ended before its calls", name)
			default:
			}
			close(gate)
			<-ended
		})
	}
}

func TestOnlyQuickCallsRunInline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var inline bool
		client, _ := serveWith(t, func(_ context.Context, r *Request) {
			inline = r.Conn.inline.running.Load() == r.Call
			time.Sleep(time.Duration(r.XID))
		})
		for _, took := range []time.Duration{0, 2 * quickCall, 0, time.Second, quickCall / 2} {
			for range 30 {
				sendTo(client, callOf(uint32(took)))
				recvFrom(t, client)
			}
			if inline != (took < quickCall) {
				t.Errorf("calls of %v: inline is %v", took, inline)
			}
		}
	})
}

func TestCallContextEndsWithoutAWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var kept context.Context
		var before, after error
		client, _ := serveWith(t, func(ctx context.Context, r *Request) {
			kept, before = ctx, ctx.Err()
			time.Sleep(time.Duration(r.XID) * fabric.Stuck)
			after = ctx.Err()
		})
		for xid, want := range []error{nil, context.DeadlineExceeded} {
			sendTo(client, callOf(uint32(xid)))
			recvFrom(t, client)
			synctest.Wait()
			if before != nil || after != want || kept.Err() == nil {
				t.Errorf("call %d has the errors %v, %v and at last %v", xid, before, after, kept.Err())
			}
			<-kept.Done()
		}
	})
}

func TestOnlyAnUnfinishedRecordOrReplyTimesOut(t *testing.T) {
	call := callOf(1)
	for name, sent := range map[string][]byte{
		"half a record":    be(lastFragment|8, 0),
		"a first fragment": be(4, 0),
		"an unread reply":  append(binary.BigEndian.AppendUint32(nil, lastFragment|uint32(len(call))), call...),
	} {
		synctest.Test(t, func(t *testing.T) {
			client, ended := serveWith(t, func(context.Context, *Request) {})
			sendTo(client, append(callOf(1), make([]byte, 2*readBuffer)...))
			recvFrom(t, client)
			time.Sleep(time.Hour)
			began := time.Now()
			client.Write(sent)
			<-ended
			if took := time.Since(began); took.Truncate(time.Second) != time.Minute {
				t.Errorf("%s ends the connection after %v", name, took)
			}
		})
	}
}
