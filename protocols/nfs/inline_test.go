package nfs

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// serveWith serves a connection whose calls run f. ended is closed when the server is done with it.
func serveWith(t *testing.T, f func(ctx context.Context, r *request)) (client net.Conn, ended chan struct{}) {
	s := New(Config{}, fakePortals{newFake()}, slog.New(slog.DiscardHandler))
	all := programs{programNFS: {3, 3, func(ctx context.Context, r *request) uint32 {
		f(ctx, r)
		r.out.u32(0)
		return acceptSuccess
	}}}
	client, server := net.Pipe()
	ended = make(chan struct{})
	go func() {
		defer close(ended)
		s.serve(t.Context(), server, netip.Addr{}, func(ctx context.Context, r *request, p []byte) bool { return r.run(ctx, p, all) })
	}()
	return client, ended
}

func TestNoWaitHoldsUpAConnection(t *testing.T) {
	for name, c := range map[string]struct {
		announce func(context.Context, *request)
		delay    time.Duration // simulated
	}{
		"with the context": {func(ctx context.Context, _ *request) { ctx.Done() }, 0},
		"with a child":     {func(ctx context.Context, _ *request) { _, cancel := context.WithCancel(ctx); cancel() }, 0},
		"in a change":      {func(ctx context.Context, r *request) { r.withoutDeadline(ctx) }, 0},
		"unannounced":      {func(context.Context, *request) {}, stallCheck},
	} {
		synctest.Test(t, func(t *testing.T) {
			gate := make(chan struct{})
			client, ended := serveWith(t, func(ctx context.Context, r *request) {
				if r.xid > 0 {
					c.announce(ctx, r)
					<-gate
				}
			})
			began := time.Now()
			for xid := 50; xid >= 0; xid-- {
				sendTo(client, readOf(uint32(xid), 10))
			}
			if xid, _ := recvFrom(t, client); xid != 0 || time.Since(began) > c.delay {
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
		client, _ := serveWith(t, func(_ context.Context, r *request) {
			inline = r.conn.inline.running.Load() == r.call
			time.Sleep(time.Duration(r.xid))
		})
		for _, took := range []time.Duration{0, 2 * quickCall, 0, time.Second, quickCall / 2} {
			for range 30 {
				sendTo(client, readOf(uint32(took), 10))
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
		client, _ := serveWith(t, func(ctx context.Context, r *request) {
			kept, before = ctx, ctx.Err()
			time.Sleep(time.Duration(r.xid) * fabric.Stuck)
			after = ctx.Err()
		})
		for xid, want := range []error{nil, context.DeadlineExceeded} {
			sendTo(client, readOf(uint32(xid), 10))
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
	call := readOf(1, 10)
	for name, sent := range map[string][]byte{
		"half a record":    be(lastFragment|8, 0),
		"a first fragment": be(4, 0),
		"an unread reply":  append(binary.BigEndian.AppendUint32(nil, lastFragment|uint32(len(call))), call...),
	} {
		synctest.Test(t, func(t *testing.T) {
			client, ended := serveWith(t, func(context.Context, *request) {})
			sendTo(client, append(readOf(1, 10), make([]byte, 2*readBuffer)...))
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
