package wire

import (
	"context"
	"strconv"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// This file is the client's side of admission.go.

// askFor is for how long Puts ask first after a hub node was short of memory. Asking costs a round trip.
const askFor = 10 * time.Second

// crowding remembers that a hub node was short of memory.
type crowding struct {
	mu    sync.Mutex
	until time.Time
}

func (c *crowding) note(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.until = now.Add(askFor)
}

func (c *crowding) lasts(now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return now.Before(c.until)
}

// wasBusy reports whether a call failed with the server's errBusy.
func wasBusy(err error) bool {
	return status.Code(err) == codes.ResourceExhausted && problemOf(err) != nil
}

// announcePut adds a Put's size to its call, and decides whether it asks first.
func (c *Client) announcePut(call context.Context, n *hubNode, size int) (_ context.Context, asks bool) {
	call = metadata.AppendToOutgoingContext(call, putSizeKey, strconv.Itoa(size))
	if !n.crowding.lasts(time.Now()) {
		return call, false
	}
	return metadata.AppendToOutgoingContext(call, putAsksKey, "1"), true
}

// awaitTurn waits until a hub node has memory for a Put that asks, or has ended it.
func (s *Conn) awaitTurn(n *hubNode, stream grpc.ClientStream) {
	defer s.waits.begin(time.Now())()
	if headers, _ := stream.Header(); len(headers[putCrowdedKey]) > 0 { // the reply has any error
		n.crowding.note(time.Now())
	}
}

// putWaits records since when a session's Puts have waited where the leader cannot see it: for their turn, or for the
// bucket at another hub node.
type putWaits struct {
	mu    sync.Mutex
	since map[*time.Time]struct{}
}

// longWait is from when on a wait is reported. It is far less than any deadline of a recall.
const longWait = time.Second

func (w *putWaits) begin(now time.Time) (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.since == nil {
		w.since = map[*time.Time]struct{}{}
	}
	w.since[&now] = struct{}{}
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.since, &now)
	}
}

// report adds to a renewal whether a Put has waited for long.
func (w *putWaits) report(call context.Context, now time.Time) context.Context {
	w.mu.Lock()
	defer w.mu.Unlock()
	for since := range w.since {
		if now.Sub(*since) >= longWait {
			return metadata.AppendToOutgoingContext(call, uploadsWaitKey, "1")
		}
	}
	return call
}
