package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/monitor/metrics"
	"github.com/spokefs/spokefs/cmd/spokefs/monitor/tracing"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/observe"
)

// monitor is a process's metrics, health checks and traces. It starts first and stops last, so that a long start or
// stop is not taken for a dead process.
type monitor struct {
	meter     *observe.Meter
	exporter  *tracing.Exporter // nil if traces are off
	endpoints []admin.Endpoint
	stop      context.CancelFunc // of the servers
	servers   sync.WaitGroup
	logLevel  atomic.Pointer[slog.Level] // from the config file, or nil

	mu       sync.RWMutex // read-locked during a snapshot, so that the node is not closed under it
	stopping bool
}

func (p *Process) startMonitor(ctx context.Context, cfg config.Config) (err error) {
	m, service := p.monitor, "spokefs-spoke"
	listen := map[string]string{} // the key of each address
	if cfg.Spoke != nil {
		listen[cfg.Spoke.Metrics.Listen] = "spoke.metrics.listen"
	}
	if cfg.Hub != nil {
		listen[cfg.Hub.Metrics.Listen], service = "hub.metrics.listen", "spokefs-hub"
	}
	delete(listen, "")
	meter := observe.Config{Log: p.log, PathOf: p.pathOf, Sample: cfg.Tracing.SampleShare()}
	if cfg.Tracing.Endpoint != "" {
		if m.exporter, err = tracing.Start(ctx, cfg.Tracing.Endpoint, service, p.version, p.log); err != nil {
			return err
		}
		meter.Tracer = m.exporter.Tracer()
	}
	m.meter = observe.NewMeter(meter)
	m.meter.SetSlow(cfg.Log.SlowAfter())
	p.OnReload("log.slow", func(c config.Config) error {
		m.meter.SetSlow(c.Log.SlowAfter())
		return nil
	})
	p.OnReload("log.level", func(c config.Config) error {
		m.logLevel.Store(c.Log.LowestLevel())
		return nil
	})
	ctx, m.stop = context.WithCancel(context.Background())
	for _, addr := range slices.Sorted(maps.Keys(listen)) {
		l, err := net.Listen("tcp", addr)
		if err != nil {
			return fmt.Errorf("%s: %w", listen[addr], err)
		}
		m.endpoints = append(m.endpoints, admin.Endpoint{Protocol: "metrics", Address: "http://" + l.Addr().String()})
		m.servers.Go(func() {
			if err := metrics.Serve(ctx, l, metrics.Handler(monitored{p}, p.log)); err != nil {
				p.log.Error("the metrics server has stopped", "addr", addr, "err", err)
			}
		})
	}
	return nil
}

// drain makes the node report that it is not ready, and waits for the snapshots in progress.
func (m *monitor) drain() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.stopping = true
}

// exportTimeout is how long a stopping node waits for the trace collector.
const exportTimeout = 3 * time.Second

func (m *monitor) close() {
	if m.stop != nil {
		m.stop()
		m.servers.Wait()
	}
	if m.exporter != nil {
		ctx, cancel := context.WithTimeout(context.Background(), exportTimeout)
		defer cancel()
		m.exporter.Close(ctx) // lost traces do not make the stop a failure
	}
}

// pathOf implements observe.Config.PathOf. Only front ends name inodes, and they start after the spoke.
func (p *Process) pathOf(portal string, ino fabric.Ino) string {
	if sp := p.spoke.Site.SpokeOf(portal); sp != nil {
		return sp.PathOf(ino)
	}
	return ""
}

// monitored implements metrics.Node.
type monitored struct{ p *Process }

// Snapshot implements metrics.Node.
func (n monitored) Snapshot(ctx context.Context) (*metrics.Snapshot, error) {
	p := n.p
	p.monitor.mu.RLock()
	defer p.monitor.mu.RUnlock()
	if p.monitor.stopping {
		return nil, errors.New("stopping")
	}
	select {
	case <-p.startup.done:
		return p.snapshot(ctx), nil
	default:
		return nil, errors.New("starting: " + p.startup.describe())
	}
}
