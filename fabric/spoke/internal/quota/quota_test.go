package quota

import (
	"context"
	"log/slog"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
)

const tree = 2

// hub has one tree with some free bytes.
type hub struct {
	free, reserved int64
	requests       int
	now            fabric.Instant
}

func (h *hub) send(_ context.Context, ops ...namespace.Op) ([]namespace.OpResult, error) {
	h.requests++
	op := ops[0].(*namespace.Reserve)
	if op.Least > h.free {
		return []namespace.OpResult{{Code: fabric.Quota, Credit: h.reserved}}, nil
	}
	h.reserved = min(op.Bytes, h.free)
	return []namespace.OpResult{{Credit: h.reserved}}, nil
}

func start(t *testing.T, free int64) (*Bytes, *hub) {
	h := &hub{free: free}
	e := env.New(func() fabric.Instant { return h.now }, time.Now, slog.New(slog.DiscardHandler))
	t.Cleanup(e.Stop)
	return New(e, h.send, func(context.Context, fabric.Ino) error { return nil }), h
}

func take(t *testing.T, q *Bytes, n int64) (*Preallocation, error) {
	p := &Preallocation{}
	return p, q.Preallocate(t.Context(), p, &fabric.Attr{Tree: tree}, 0, n)
}

func TestPendingBytesNeverExceedTheTree(t *testing.T) {
	q, h := start(t, 100)
	first, _ := take(t, q, 60)
	if _, err := take(t, q, 40); err != nil || h.requests != 1 {
		t.Errorf("filling the tree took %d requests: %v", h.requests, err)
	}
	if _, err := take(t, q, 1); err != fabric.Quota {
		t.Errorf("one byte more: %v", err)
	}
	first.Release(60)
	if _, err := take(t, q, 60); err != nil {
		t.Errorf("after a release: %v", err)
	}
}

func TestAReservationEndsWithItsSession(t *testing.T) {
	q, h := start(t, 100)
	take(t, q, 60)
	q.Reset()
	h.free = 60
	if _, err := take(t, q, 1); err != fabric.Quota {
		t.Errorf("a write that only the old reservation covers: %v", err)
	}
}

func TestOnlyAnUnusedReservationIsGivenBack(t *testing.T) {
	q, h := start(t, 100)
	p, _ := take(t, q, 60)
	idle := func() int64 {
		h.now = h.now.Add(2 * idleTime)
		q.ReleaseIdle()
		q.Wait()
		return h.reserved
	}
	if left := idle(); left < 60 {
		t.Errorf("%d bytes are reserved for 60 pending ones", left)
	}
	p.Release(60)
	if left := idle(); left != 0 {
		t.Errorf("%d bytes are reserved without a pending one", left)
	}
}
