package observe

import (
	"math/rand/v2"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/otel/trace"

	"github.com/spokefs/spokefs/fabric"
)

// Bounds are the upper bounds of the latency buckets: from a warm read to a request that waits for a new leader.
var Bounds = [...]time.Duration{
	25 * time.Microsecond, 100 * time.Microsecond, 250 * time.Microsecond, time.Millisecond, 2500 * time.Microsecond,
	10 * time.Millisecond, 25 * time.Millisecond, 100 * time.Millisecond, 250 * time.Millisecond, time.Second,
	2500 * time.Millisecond, 10 * time.Second, time.Minute,
}

// Outcome says how an operation ended.
type Outcome uint8

// The outcomes.
const (
	OK      Outcome = iota
	Refused         // a correct answer that is not a success, such as "no such file"
	Failed          // the service could not do what it should
)

// String returns the name of the outcome.
func (o Outcome) String() string { return [...]string{"ok", "refused", "failed"}[o] }

// Op counts one operation of one protocol.
type Op struct {
	meter          *Meter
	protocol, name string

	_       [64]byte // keeps the fields above off the cache lines that are written
	shards  [8]shard
	pending pendingCalls
}

// shard is a part of an Op's counts. Each call picks one at random, so that cores rarely wait for the same cache line.
type shard struct {
	nanos, bytes atomic.Int64
	buckets      [len(Bounds) + 1]atomic.Int64
	errors       [2]atomic.Int64 // Refused, Failed
	slow         atomic.Int64
	_            [40]byte
}

// Counts is a snapshot of an Op.
type Counts struct {
	Protocol, Name  string
	Calls           int64
	Refused, Failed int64
	Slow            int64
	Bytes           int64
	Time            time.Duration
	Buckets         [len(Bounds) + 1]int64 // not cumulative; the last has no upper bound
}

// Reads reports whether the operation reads file content. The operations that move content have the same few names in all protocols.
func (c *Counts) Reads() bool { return c.Name == "read" || c.Name == "get" || c.Name == "get_object" }

// Writes reports whether the operation writes file content.
func (c *Counts) Writes() bool {
	return c.Name == "write" || c.Name == "put" || c.Name == "put_object" || c.Name == "upload_part"
}

func (op *Op) counts() Counts {
	c := Counts{Protocol: op.protocol, Name: op.name}
	for i := range op.shards {
		s := &op.shards[i]
		c.Refused += s.errors[0].Load()
		c.Failed += s.errors[1].Load()
		c.Slow += s.slow.Load()
		c.Bytes += s.bytes.Load()
		c.Time += time.Duration(s.nanos.Load())
		for b := range s.buckets {
			n := s.buckets[b].Load()
			c.Buckets[b] += n
			c.Calls += n
		}
	}
	return c
}

// epoch is the origin of Call.began. time.Since reads one clock, and time.Now two.
var epoch = time.Now()

// Call is an operation in progress. The zero Call measures nothing.
type Call struct {
	op    *Op
	began time.Duration
	span  trace.Span    // nil unless it is traced
	slot  *atomic.Int64 // in op.pending, or nil
}

// Result describes a call that has ended. All but Outcome and Bytes is used only if the call is slow or traced.
type Result struct {
	Outcome Outcome
	Bytes   int64 // of file content that it moved
	// Waits marks a call that lasts as long as its caller wants, such as a wait for a lock. It is never slow.
	Waits bool

	Portal string
	Ino    fabric.Ino // the file, or the directory that has Name
	Name   string     // of a directory entry or an object
	Err    error
}

// Begin starts to measure a client's request, which may start a trace.
func (op *Op) Begin() Call { return op.BeginAfter("") }

func (op *Op) begin(span trace.Span) Call { return Call{op: op, began: time.Since(epoch), span: span} }

// End counts the call.
func (c Call) End(r Result) {
	op := c.op
	if op == nil {
		return
	}
	c.Unwatch()
	took := time.Since(epoch) - c.began
	bucket := 0
	for bucket < len(Bounds) && took > Bounds[bucket] {
		bucket++
	}
	s := &op.shards[rand.Uint32()%uint32(len(op.shards))]
	s.buckets[bucket].Add(1)
	s.nanos.Add(int64(took))
	if r.Bytes > 0 {
		s.bytes.Add(r.Bytes)
	}
	if r.Outcome != OK {
		s.errors[r.Outcome-Refused].Add(1)
	}
	if limit := time.Duration(op.meter.slowAfter.Load()); limit > 0 && took >= limit && !r.Waits {
		s.slow.Add(1)
		c.logSlow(took, r)
	}
	if c.span != nil {
		c.endSpan(r)
	}
}
