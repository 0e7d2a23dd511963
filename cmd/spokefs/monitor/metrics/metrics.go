// Package metrics serves a node's Prometheus metrics and health checks. It keeps no state: each scrape takes one
// Snapshot, and the table in this package turns that into samples and into the reference page.
package metrics

import (
	"context"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/crash"
)

// Snapshot is all that the metrics of one scrape are made from.
type Snapshot struct {
	admin.Status
	Ops []observe.Counts
}

// Node is what is being monitored.
type Node interface {
	// Snapshot returns the node's state without asking any other node. While the node is starting or stopping it returns
	// an error that says so.
	Snapshot(ctx context.Context) (*Snapshot, error)
}

type kind string

const (
	counter   kind = "counter"
	gauge     kind = "gauge"
	histogram kind = "histogram"
)

// metric is one row of the table.
type metric struct {
	name    string // without the prefix
	kind    kind
	labels  string // separated by spaces
	help    string
	collect func(s *Snapshot, out samples)
}

const prefix = "spokefs_"

// section is a group of metrics on the reference page.
type section struct {
	title, intro string
	metrics      []metric
}

// samples receives the samples of one metric.
type samples struct {
	desc *prometheus.Desc
	kind kind
	to   chan<- prometheus.Metric
}

func (s samples) add(value float64, labels ...string) {
	t := prometheus.GaugeValue
	if s.kind == counter {
		t = prometheus.CounterValue
	}
	s.send(prometheus.NewConstMetric(s.desc, t, value, labels...))
}

func (s samples) addLatencies(c *observe.Counts, labels ...string) {
	buckets, total := map[float64]uint64{}, uint64(0)
	for i, bound := range observe.Bounds {
		total += uint64(c.Buckets[i])
		buckets[bound.Seconds()] = total
	}
	s.send(prometheus.NewConstHistogram(s.desc, uint64(c.Calls), c.Time.Seconds(), buckets, labels...))
}

func (s samples) send(m prometheus.Metric, err error) {
	if err != nil {
		m = prometheus.NewInvalidMetric(s.desc, err)
	}
	s.to <- m
}

// snapshotTimeout bounds what a scrape or a health check waits for.
const snapshotTimeout = 5 * time.Second

// collector implements prometheus.Collector.
type collector struct {
	node  Node
	descs map[string]*prometheus.Desc
}

func newCollector(node Node) collector {
	c := collector{node, map[string]*prometheus.Desc{}}
	for _, section := range table {
		for _, m := range section.metrics {
			c.descs[m.name] = prometheus.NewDesc(prefix+m.name, m.help, strings.Fields(m.labels), nil)
		}
	}
	return c
}

// Describe implements prometheus.Collector.
func (c collector) Describe(to chan<- *prometheus.Desc) {
	for _, desc := range c.descs {
		to <- desc
	}
}

// Collect implements prometheus.Collector.
func (c collector) Collect(to chan<- prometheus.Metric) {
	defer crash.OnPanic() // the registry recovers
	ctx, cancel := context.WithTimeout(context.Background(), snapshotTimeout)
	defer cancel()
	s, err := c.node.Snapshot(ctx)
	if err != nil {
		samples{c.descs[ready], gauge, to}.add(0)
		return
	}
	for _, section := range table {
		for _, m := range section.metrics {
			m.collect(s, samples{c.descs[m.name], m.kind, to})
		}
	}
}
