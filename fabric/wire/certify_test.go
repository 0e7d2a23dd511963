package wire

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
)

func (h *fakeHub) Certify(_ context.Context, r identity.Renewal) ([]byte, error) {
	p, err := h.ca.Applicant(r, identity.CertLife)
	if err != nil {
		return nil, err
	}
	return h.ca.Sign(r.CSR, p.Spoke, p.Node)
}

// A connection ends with its certificate, and the same client goes on with the next one.
func TestCertificateExpiresUnderAConnection(t *testing.T) {
	w := newWorld(t, Config{})
	var ahead atomic.Int64
	w.hub.ca.Now = func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	addr, _ := serve(t, Config{}, w.hub, "127.0.0.1:0")
	var id atomic.Pointer[identity.Identity]
	id.Store(w.id)
	var err error
	if w.client, err = Dial(Config{}, identity.RenewingTLS(id.Load), addr); err != nil {
		t.Fatal(err)
	}
	defer w.client.Close()
	conn := w.connect(t)

	ahead.Store(int64(identity.CertLife + time.Hour))
	if err := conn.Release(t.Context(), nil); fabric.CodeOf(err) != fabric.Unavailable {
		t.Fatalf("with a certificate that has expired: %v", err)
	}
	next, err := w.client.Certify(t.Context(), w.id)
	if err != nil {
		t.Fatal(err)
	}
	id.Store(next)
	for conn.Release(t.Context(), nil) != nil {
		w.awaitReady(t, w.client.nodes[0].conns[calls])
	}
}

// Old connections are replaced.
func TestConnectionsAreReplaced(t *testing.T) {
	w := newWorld(t, Config{})
	w.addr, _ = serve(t, Config{MaxAge: 100 * time.Millisecond}, w.hub, "127.0.0.1:0")
	c := w.dial(t, Config{}, w.id)
	for c.Stats().Dials < 3 {
		if _, err := c.Site(t.Context()); err != nil && fabric.CodeOf(err) != fabric.Unavailable {
			t.Fatal(err)
		}
	}
}
