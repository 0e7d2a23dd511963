package harness

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// WAN routes IP packets between regions, with a delay and a rate for each pair. It works in this process, through
// TUN devices, because not every kernel has netem. Nothing of it reaches the machine's own network.
type WAN struct {
	Regions []*Region

	lanes   [][]lane // by source and destination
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
		w.lanes = append(w.lanes, make([]lane, len(names)))
	}
	for _, from := range w.Regions {
		for _, to := range w.Regions {
			l := w.lane(from, to)
			l.packets = make(chan packet, maxInFlight)
			w.workers.Go(func() { l.deliver(to.tun, w.closed) })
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

func (r *Region) openTUN() error {
	request, err := unix.NewIfreq("wan")
	if err != nil {
		return err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|unix.O_NONBLOCK, 0)
	if err != nil {
		return fmt.Errorf("/dev/net/tun: %w", err)
	}
	err = unix.IoctlIfreq(fd, unix.TUNSETIFF, request) // before NewFile: only an attached device can be polled
	r.tun = os.NewFile(uintptr(fd), "wan")
	return err
}

// Dial opens a connection from within the region. addr must be numeric.
func (r *Region) Dial(ctx context.Context, network, addr string) (conn net.Conn, err error) {
	ns, err := os.Open(fmt.Sprintf("/proc/self/task/%d/ns/net", r.thread))
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	var dialer sync.WaitGroup
	dialer.Go(func() { // not through Do, so that handshakes overlap
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if err = unix.Setns(int(ns.Fd()), unix.CLONE_NEWNET); err == nil {
			conn, err = new(net.Dialer).DialContext(ctx, network, addr)
		}
	})
	dialer.Wait()
	return conn, err
}

func (w *WAN) lane(from, to *Region) *lane { return &w.lanes[from.index][to.index] }

// Connect links two regions, or heals their link. The rate applies to each direction.
func (w *WAN) Connect(a, b *Region, roundTrip time.Duration, mbit int64) {
	w.lane(a, b).set(roundTrip/2, mbit*1e6/8)
	w.lane(b, a).set(roundTrip/2, mbit*1e6/8)
}

// SetLoss makes the link between two regions drop a share of its packets at random.
func (w *WAN) SetLoss(a, b *Region, share float64) {
	for _, l := range []*lane{w.lane(a, b), w.lane(b, a)} {
		l.mu.Lock()
		l.loss = share
		l.mu.Unlock()
	}
}

// Cut drops all further packets between two regions, without telling either.
func (w *WAN) Cut(a, b *Region) { w.Connect(a, b, 0, 0) }

// Bytes returns the bytes of IP that the links of a region have carried, in both directions.
func (w *WAN) Bytes(r *Region) (n int64) {
	for _, other := range w.Regions {
		n += w.lane(r, other).bytes.Load() + w.lane(other, r).bytes.Load()
	}
	return n
}

// route puts the packets that leave a region on their lanes.
func (w *WAN) route(from *Region) {
	const ipv4Header, regionOfDestination = 20, 18
	buf := make([]byte, wanMTU)
	for {
		n, err := from.tun.Read(buf)
		if err != nil {
			return
		}
		if n >= ipv4Header && buf[0]>>4 == 4 && int(buf[regionOfDestination]) < len(w.Regions) {
			w.lane(from, w.Regions[buf[regionOfDestination]]).send(buf[:n])
		}
	}
}

func (w *WAN) close() {
	close(w.closed)
	for _, r := range w.Regions {
		r.tun.Close()
		r.Close()
	}
	w.workers.Wait()
}

// lane is one direction of a link: a queue, a transmitter and a delay.
type lane struct {
	packets chan packet
	bytes   atomic.Int64

	mu     sync.Mutex // guards what follows
	delay  time.Duration
	rate   int64     // bytes per second; 0: the link is cut
	loss   float64   // the share of packets that it drops
	idleAt time.Time // when the transmitter has sent what is queued
}

type packet struct {
	data []byte
	due  time.Time
}

// A lane drops a packet that would be queued for longer than maxQueued, or finds maxInFlight on their way.
const (
	maxQueued   = 300 * time.Millisecond
	maxInFlight = 1 << 15
)

func (l *lane) set(delay time.Duration, rate int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delay, l.rate = delay, rate
}

func (l *lane) send(data []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	queued := max(0, time.Until(l.idleAt))
	if l.rate == 0 || queued > maxQueued || len(l.packets) == maxInFlight || rand.Float64() < l.loss {
		return
	}
	l.idleAt = time.Now().Add(queued + time.Duration(len(data))*time.Second/time.Duration(l.rate))
	l.bytes.Add(int64(len(data)))
	l.packets <- packet{append([]byte(nil), data...), l.idleAt.Add(l.delay)}
}

func (l *lane) deliver(to *os.File, closed <-chan struct{}) {
	for {
		select {
		case p := <-l.packets:
			time.Sleep(time.Until(p.due))
			to.Write(p.data) // a packet that is refused is lost
		case <-closed:
			return
		}
	}
}
