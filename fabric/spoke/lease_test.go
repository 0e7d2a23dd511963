package spoke

import (
	"context"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/rights"
)

// told is an observer that says when it is to drop everything.
type told chan struct{}

func (o told) Invalidate(context.Context, []fabric.Key) error { return nil }
func (o told) InvalidateAll(context.Context) error            { o <- struct{}{}; return nil }

// Kernels drop what they have when a renewal is overdue, and again when the lease has lapsed; nothing
// is answered from here after that.
func TestLapse(t *testing.T) {
	h := newLateHub()
	fs := serve(t, h)
	root := fs.Root()
	if _, err := fs.Stat(t.Context(), root); err != nil {
		t.Fatal(err)
	}
	o := make(told, 4)
	_, stop := h.portal.Watch(o)
	defer stop()
	l := h.lease().Length
	h.cut.Store(true) // one that is in progress was sent before the clock moves
	h.skip.Store(int64(rights.JeopardyAfter(l)))
	<-o
	if a, err := fs.Stat(t.Context(), root); err != nil || a.Fresh <= 0 || a.Fresh > l/3 {
		t.Error("in jeopardy attributes are fresh for", a.Fresh, err)
	}
	h.skip.Store(int64(l))
	<-o
	if a, err := fs.Stat(t.Context(), root); err != nil || a.Fresh != 0 {
		t.Error("after the lapse attributes are fresh for", a.Fresh, err)
	}
}
