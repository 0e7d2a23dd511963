package trainbench

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage/transfer/bottleneck"
)

// Target is a storage system that holds a data set in a directory named after it.
type Target struct {
	Name string
	// Connect returns a client for one worker.
	Connect func() (Client, error)
	// Submit is nil if plans are not to be sent.
	Submit SubmitFunc
	// Counters samples the target's running totals. nil: it has none.
	Counters func(ctx context.Context) (Counters, error)

	nodes []Target // if not empty, a job's ranks use these in turn
}

// spread returns the target of a job whose ranks run on several nodes.
func spread(nodes []Target) Target {
	t := nodes[0]
	t.nodes, t.Counters = nodes, func(ctx context.Context) (sum Counters, err error) {
		for _, n := range nodes {
			c, err := n.Counters(ctx)
			if err != nil {
				return sum, err
			}
			sum = Counters{sum.Reads + c.Reads, sum.Hits + c.Hits, sum.WANBytes + c.WANBytes, sum.Spent.Add(c.Spent)}
		}
		return sum, nil
	}
	return t
}

func (t Target) ofRank(rank int) Target {
	if len(t.nodes) == 0 {
		return t
	}
	return t.nodes[rank%len(t.nodes)]
}

// Client is one worker's connection to a target. Calls do not overlap.
type Client interface {
	// List returns the names in a directory.
	List(ctx context.Context, dir string) (files, dirs []string, err error)
	// Open opens a file. sequential promises that it will be read in order from its start.
	Open(ctx context.Context, name string, sequential bool) (Handle, error)
	io.Closer
}

// Handle is an open file. Closing it drops whatever the client side has cached of it.
type Handle interface {
	io.ReaderAt
	io.Closer
}

// Counters are running totals of a caching target.
type Counters struct {
	Reads, Hits int64
	WANBytes    int64 // received
	Spent       bottleneck.Times
}

// NodeCounters returns the counters of a spokefs node.
func NodeCounters(node *admin.Client) func(context.Context) (Counters, error) {
	return func(ctx context.Context) (Counters, error) {
		s, err := node.Status(ctx)
		if err != nil {
			return Counters{}, err
		}
		c := Counters{WANBytes: s.Wan.Received}
		reports, err := node.Jobs(ctx)
		for _, r := range reports {
			c.Spent = c.Spent.Add(bottleneck.TimesOf(r.Spent))
			for _, j := range r.Jobs {
				c.Reads, c.Hits = c.Reads+j.Opens, c.Hits+j.Hits
			}
		}
		return c, err
	}
}

// unlimitedAU is the utilisation from which nothing is said to limit a job.
const unlimitedAU = 0.95

// measure runs f, which fills in e, and adds what the target counted meanwhile.
func (t Target) measure(ctx context.Context, e *Epoch, f func() error) error {
	if t.Counters == nil {
		return f()
	}
	before, err := t.Counters(ctx)
	if err != nil {
		return err
	}
	if err := f(); err != nil {
		return err
	}
	after, err := t.Counters(ctx)
	if err != nil {
		return err
	}
	e.WANBytes = new(after.WANBytes - before.WANBytes)
	spent := after.Spent.Sub(before.Spent)
	e.Spent = spent.Map()
	if limit, ok := spent.Limit(); ok && e.AU < unlimitedAU {
		e.Limit = limit.String()
	}
	if reads := after.Reads - before.Reads; reads > 0 {
		e.HitRatio = new(float64(after.Hits-before.Hits) / float64(reads))
	}
	return nil
}

// reader makes one worker's reads, with at most one file open, and checks every byte.
type reader struct {
	client     Client
	root       string
	sequential bool
	total      *atomic.Int64 // bytes read, shared between readers

	file   *File
	handle Handle
	buf    []byte
}

func (r *reader) read(ctx context.Context, rd read) error {
	if r.file != rd.file {
		if err := r.closeFile(); err != nil {
			return err
		}
		h, err := r.client.Open(ctx, path.Join(r.root, rd.file.Path), r.sequential)
		if err != nil {
			return err
		}
		r.file, r.handle = rd.file, h
	}
	ask := rd.len
	if rd.off+rd.len == rd.file.Size {
		ask++ // a file that is too long must fail too
	}
	if int64(len(r.buf)) < ask {
		r.buf = make([]byte, max(ask, 2*int64(len(r.buf))))
	}
	n, err := r.handle.ReadAt(r.buf[:ask], rd.off)
	if err != nil && !errors.Is(err, io.EOF) {
		return fmt.Errorf("%s: read at offset %d: %w", rd.file.Path, rd.off, err)
	}
	if int64(n) != rd.len {
		return fmt.Errorf("%s: read at offset %d returned %d bytes, want %d", rd.file.Path, rd.off, n, rd.len)
	}
	if err := rd.file.verify(r.buf[:n], rd.off); err != nil {
		return err
	}
	r.total.Add(rd.len)
	if rd.last {
		return r.closeFile()
	}
	return nil
}

func (r *reader) closeFile() error {
	if r.file == nil {
		return nil
	}
	r.file = nil
	return r.handle.Close()
}

// withReader runs f with a reader on a connection of its own.
func (t Target) withReader(d *Dataset, sequential bool, total *atomic.Int64, f func(*reader) error) error {
	c, err := t.Connect()
	if err != nil {
		return err
	}
	r := &reader{client: c, root: d.Name, sequential: sequential, total: total}
	return errors.Join(f(r), r.closeFile(), c.Close())
}
