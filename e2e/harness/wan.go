package harness

import (
	"context"
	"fmt"
	"net"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/internal/tunlink"
)

// WAN routes IP packets between regions, with a delay and a rate for each pair. It works in this process, and nothing of it
// reaches the machine's own network.
type WAN struct {
	Regions []*Region

	lanes   [][]*tunlink.Lane // by source and destination
	closed  chan struct{}
	workers sync.WaitGroup
}

// Region is a network namespace on a WAN. All of its processes share one address.
type Region struct {
	*Host
	Name string

	index int
	tun   *os.File
}

// wanMTU is that of peering between AWS regions.
const wanMTU = 8500

// OpenWAN makes regions that are not connected yet. They end with the test.
func OpenWAN(t TB, names ...string) *WAN {
	t.Helper()
	w := &WAN{closed: make(chan struct{})}
	t.Cleanup(w.close)
	for i, name := range names {
		r, err := newRegion(name, i)
		if err != nil {
			Lacking(t, err)
		}
		w.Regions = append(w.Regions, r)
		w.lanes = append(w.lanes, make([]*tunlink.Lane, len(names)))
	}
	for _, from := range w.Regions {
		for _, to := range w.Regions {
			l := tunlink.NewLane(tunlink.Shape{Cut: true})
			w.lanes[from.index][to.index] = l
			w.workers.Go(func() { l.Deliver(to.tun, w.closed) })
		}
		w.workers.Go(func() { w.route(from) })
	}
	return w
}

func newRegion(name string, index int) (*Region, error) {
	h, err := NewHost(fmt.Sprintf("10.82.%d.1", index))
	if err != nil {
		return nil, err
	}
	r := &Region{Host: h, Name: name, index: index}
	if err = h.Do(r.openTUN); err == nil {
		err = h.IP("addr add "+h.Addr+"/16 dev wan", fmt.Sprintf("link set wan up mtu %d txqueuelen 10000", wanMTU))
	}
	if err != nil {
		r.tun.Close()
		h.Close()
		return nil, fmt.Errorf("region %s: %w", name, err)
	}
	return r, nil
}

func (r *Region) openTUN() (err error) {
	r.tun, err = tunlink.Open("wan", unix.O_NONBLOCK)
	return err
}

// Dial opens a connection from within the region. addr must be numeric.
func (r *Region) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	ns, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", r.thread))
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	onSpareThread(func() { // not through Do, so that handshakes overlap
		if err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, addr)
		}
	})
	return conn, err
}

func (w *WAN) lane(from, to *Region) *tunlink.Lane { return w.lanes[from.index][to.index] }

// Connect links two regions, or heals their link. The rate applies to each direction.
func (w *WAN) Connect(a, b *Region, roundTrip time.Duration, mbit int64) {
	const maxQueued = 300 * time.Millisecond
	rate := mbit * 1e6 / 8
	shape := tunlink.Shape{Delay: roundTrip / 2, Rate: rate, Queue: int64(maxQueued.Seconds()*float64(rate)) + wanMTU, Cut: rate == 0}
	w.lane(a, b).SetShape(shape)
	w.lane(b, a).SetShape(shape)
}

// SetLoss makes the link between two regions drop a share of its packets at random.
func (w *WAN) SetLoss(a, b *Region, share float64) {
	w.lane(a, b).SetLoss(share)
	w.lane(b, a).SetLoss(share)
}

// Cut drops all further packets between two regions, without telling either.
func (w *WAN) Cut(a, b *Region) { w.Connect(a, b, 0, 0) }

// Bytes returns the bytes of IP that the links of a region have carried, in both directions.
func (w *WAN) Bytes(r *Region) (n int64) {
	for _, other := range w.Regions {
		n += w.lane(r, other).Bytes.Load() + w.lane(other, r).Bytes.Load()
	}
	return n
}

// route puts the packets that leave a region on their lanes.
func (w *WAN) route(from *Region) {
	const regionOfDestination = 18
	tunlink.Read(from.tun, func(packet []byte) {
		if to := int(packet[regionOfDestination]); to < len(w.Regions) {
			w.lane(from, w.Regions[to]).Send(packet)
		}
	})
}

func (w *WAN) close() {
	close(w.closed)
	for _, r := range w.Regions {
		r.tun.Close()
		r.Close()
	}
	w.workers.Wait()
}
