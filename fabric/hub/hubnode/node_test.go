package hubnode

import (
	"cmp"
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/machine"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/serving"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
)

var thisMachine = machine.Host(slog.New(slog.DiscardHandler))

// testNode is a hub node with its colocated spoke, or a spoke node, as a process runs them, without front ends.
type testNode struct {
	Admin
	hub    *Hub // nil at a spoke
	cfg    config.Config
	spoke  *spokenode.Node
	remote *spokenode.Remote // nil at a hub
	stops  []func(context.Context) error

	refresh    func(context.Context) error
	refreshing sync.Mutex

	wrapBucket func(storage.Bucket) storage.Bucket // optional
	wrapFar    func(storage.Bucket) storage.Bucket // likewise, for the standby's
	adjust     func(*Deps)                         // optional
	spokeDeps  spokenode.Deps                      // optional; only Tune is used
	caNow      func() time.Time                    // optional; the clock for certificates
}

func (n *testNode) start(t *testing.T) {
	t.Helper()
	must(t, n.open(t.Context()))
}

func (n *testNode) open(ctx context.Context) (err error) {
	if n.cfg.Hub != nil {
		err = n.openHub(ctx)
	} else if n.remote, err = spokenode.OpenRemote(*n.cfg.Spoke, spokenode.Deps{Host: thisMachine, Tune: n.spokeDeps.Tune}); err == nil {
		n.spoke, n.refresh, n.stops = n.remote.Spoke, n.remote.Refresh, append(n.stops, n.remote.Close)
		err = n.refresh(ctx)
	}
	if err != nil {
		n.stop()
		return err
	}
	ctx, cancel := context.WithCancel(context.Background())
	var loop sync.WaitGroup
	loop.Go(func() {
		for ctx.Err() == nil {
			n.refresh(ctx)
			select {
			case <-time.After(250 * time.Millisecond):
			case <-ctx.Done():
			}
		}
	})
	n.stops = append(n.stops, func(context.Context) error { cancel(); loop.Wait(); return nil })
	return nil
}

func (n *testNode) openHub(ctx context.Context) error {
	n.cfg.Hub.RecoveryKeyFile = cmp.Or(n.cfg.Hub.RecoveryKeyFile, n.cfg.Hub.Data+".recovery-key")
	deps := Deps{Host: thisMachine}
	deps.OpenBucket = func(ctx context.Context, c config.Bucket) (storage.Bucket, error) {
		b, err := thisMachine.OpenBucket(ctx, c)
		wrap := n.wrapBucket
		if c == n.cfg.Hub.Standby.Bucket {
			wrap = n.wrapFar
		}
		if wrap != nil {
			b = wrap(b)
		}
		return b, err
	}
	if n.adjust != nil {
		n.adjust(&deps)
	}
	h, err := Open(ctx, *n.cfg.Hub, deps)
	if err != nil {
		return err
	}
	n.stops = append(n.stops, func(ctx context.Context) error {
		if h.HandingOver() {
			h.HandOver(context.Background())
		} else {
			h.BackupAtStop(ctx)
		}
		return h.Close()
	})
	if n.caNow != nil {
		h.ca.Now = n.caNow
	}
	if _, err := h.Listen(); err != nil {
		return err
	}
	cfg := &config.Spoke{Data: filepath.Join(n.cfg.Hub.Data, system.HomeSpoke), Speaks: n.cfg.Hub.Speaks}
	if n.spoke, err = spokenode.Open(*cfg.WithDefaults(), h.Connector, spokenode.Deps{Host: thisMachine}); err != nil {
		return err
	}
	n.stops = append(n.stops, n.spoke.Close)
	n.refresh = func(ctx context.Context) error {
		n.refreshing.Lock()
		defer n.refreshing.Unlock()
		site, err := h.Site(ctx)
		if err != nil {
			return err
		}
		return n.spoke.Serve(ctx, site)
	}
	n.hub = h
	if n.Admin = h.Admin(n.refresh); h.Replicated() {
		return nil
	}
	return n.refresh(ctx)
}

func (n *testNode) stop() {
	for _, stop := range slices.Backward(n.stops) {
		// Publishing may need other nodes that are gone. A hub of one node needs none, and must finish its backup.
		timeout := 5 * time.Second
		if n.cfg.Hub != nil && n.cfg.Hub.Cluster == "" {
			timeout = time.Hour
		}
		if n.hub != nil && n.hub.Replaced() {
			timeout = time.Millisecond
		}
		ctx, cancel := context.WithTimeout(context.Background(), timeout)
		stop(ctx)
		cancel()
	}
	n.stops = nil
}

func (n *testNode) status() (s admin.Status) {
	if n.remote != nil {
		n.remote.Describe(&s)
		return s
	}
	n.spoke.Describe(&s)
	n.hub.Describe(&s)
	return s
}

// main returns the namespace of that name, or nil.
func (h *Hub) main() *serving.Namespace {
	s, _ := h.namespaces.Get("main")
	return s
}
