package wire

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	pb "github.com/spokefs/spokefs/proto/spokefs/v1"
)

// Refuses implements Guard.
func (h *fakeHub) Refuses(_ identity.Peer, ns string) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.shutOut != nil && h.shutOut(ns) {
		return fabric.Denied
	}
	return nil
}

// The guard stops every method, also those that are added later, although the server has cached the session.
func TestGuardStopsEveryMethod(t *testing.T) {
	for name, c := range map[string]struct {
		shutOut func(ns string) bool
		stopped func(method string) bool
	}{
		"barred":  {func(ns string) bool { return ns == testNamespace }, func(m string) bool { return methods[m] == owner }},
		"revoked": {func(string) bool { return true }, func(m string) bool { return m != pb.Disks_Purges_FullMethodName }},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t, Config{})
			conn := w.connect(t)
			w.hub.mu.Lock()
			w.hub.session.blobs, w.hub.shutOut = watched{t: t}, c.shutOut
			w.hub.mu.Unlock()
			calls := w.hub.session.calls
			for m, call := range everyCall {
				if err := call(t.Context(), conn); (err != nil) != c.stopped(m) {
					t.Errorf("%s: %v", m, err)
				}
			}
			if w.hub.session.calls != calls {
				t.Error("a call has reached the session")
			}
		})
	}
}
