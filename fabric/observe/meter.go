// Package observe measures the requests that a node serves and makes: it counts them, logs the slow ones, and traces a
// sample. It is the only part of monitoring on the data paths, so measuring a request that is neither slow nor sampled
// takes no lock and allocates nothing. Package metrics turns the counts into Prometheus metrics when it is scraped.
//
// A nil *Meter and a nil *Op are valid, and measure nothing.
package observe

import (
	"cmp"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"

	"go.opentelemetry.io/otel/trace"

	"github.com/spokefs/spokefs/fabric"
)

// Protocols other than those of the front ends.
const (
	Hub    = "hub"    // calls of spokes, as the hub serves them
	Bucket = "bucket" // the hub's requests to its bucket
)

// Config holds the dependencies of a Meter.
type Config struct {
	// Log receives the slow operations.
	Log *slog.Logger
	// Tracer records traces; nil turns them off. Sample is the share of clients' requests that start one.
	Tracer trace.Tracer
	Sample float64
	// PathOf returns the path of an inode, for slow and traced operations. It must not wait for the hub, and may be nil.
	PathOf func(portal string, ino fabric.Ino) string
}

// Meter holds the operations of one process. It is safe for concurrent use.
type Meter struct {
	cfg       Config
	slowAfter atomic.Int64 // a time.Duration; 0 logs nothing
	slowLog   logLimiter

	mu  sync.Mutex // guards ops
	ops map[[2]string]*Op
}

// NewMeter returns a Meter that logs no slow operations until SetSlow is called.
func NewMeter(cfg Config) *Meter { return &Meter{cfg: cfg, ops: map[[2]string]*Op{}} }

// Op returns the counters of an operation. Call it at set-up with names from a fixed list: each is a time series.
func (m *Meter) Op(protocol, name string) *Op {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	key := [2]string{protocol, name}
	if m.ops[key] == nil {
		m.ops[key] = &Op{meter: m, protocol: protocol, name: name}
	}
	return m.ops[key]
}

// Tracing reports whether traces are on.
func (m *Meter) Tracing() bool { return m != nil && m.cfg.Tracer != nil }

// Counts returns the counts of all operations, sorted by protocol and name.
func (m *Meter) Counts() []Counts {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	all := make([]Counts, 0, len(m.ops))
	for _, op := range m.ops {
		all = append(all, op.counts())
	}
	slices.SortFunc(all, func(a, b Counts) int { return cmp.Or(cmp.Compare(a.Protocol, b.Protocol), cmp.Compare(a.Name, b.Name)) })
	return all
}
