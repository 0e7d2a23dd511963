package engine

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
)

const maxTaps = 4

// tap passes accesses to one trace. Like the models, a slow trace loses accesses instead of holding up readers.
type tap struct {
	accesses chan prefetch.Access
	lost     atomic.Int64
}

func (t *tap) offer(a *prefetch.Access) {
	select {
	case t.accesses <- *a:
	default:
		t.lost.Add(1)
	}
}

// Trace calls begin once it is recording, and then yield for each access until ctx ends or yield returns false.
// It returns the number of accesses that were left out because yield was too slow.
func (e *Engine) Trace(ctx context.Context, begin func(), yield func(*prefetch.Access) bool) (lost int64, err error) {
	t := &tap{accesses: make(chan prefetch.Access, maxPending)}
	defer e.post(func() { e.taps = slices.DeleteFunc(e.taps, func(other *tap) bool { return other == t }) })
	added, err := call(ctx, e, func() bool {
		if len(e.taps) == maxTaps {
			return false
		}
		e.taps = append(e.taps, t)
		return true
	})
	if err != nil {
		return 0, err
	}
	if !added {
		return 0, &fabric.Error{Op: "trace", Code: fabric.Unavailable, Err: errors.New("4 traces are running already, which is the limit")}
	}
	begin()
	for {
		select {
		case a := <-t.accesses:
			if !yield(&a) {
				return t.lost.Load(), nil
			}
		case <-ctx.Done():
			for len(t.accesses) > 0 {
				if a := <-t.accesses; !yield(&a) {
					break
				}
			}
			return t.lost.Load(), nil
		case <-e.ctx.Done():
			return t.lost.Load(), fabric.Unavailable
		}
	}
}
