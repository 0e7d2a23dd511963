// Package tunlink emulates a link for IP packets between TUN devices, because not every kernel has netem.
package tunlink

import (
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// Open creates a TUN device in the calling thread's network namespace. flags are further flags of open(2).
func Open(name string, flags int) (*os.File, error) {
	request, err := unix.NewIfreq(name)
	if err != nil {
		return nil, err
	}
	request.SetUint16(unix.IFF_TUN | unix.IFF_NO_PI)
	fd, err := unix.Open("/dev/net/tun", unix.O_RDWR|unix.O_CLOEXEC|flags, 0)
	if err != nil {
		return nil, fmt.Errorf("/dev/net/tun: %w", err)
	}
	if err := unix.IoctlIfreq(fd, unix.TUNSETIFF, request); err != nil { // before NewFile: only an attached device can be polled
		unix.Close(fd)
		return nil, fmt.Errorf("create the device %s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

// Read passes each IPv4 packet of a device to route, until the device is closed.
func Read(device io.Reader, route func(packet []byte)) {
	const ipv4Header = 20
	buf := make([]byte, 64<<10)
	for {
		n, err := device.Read(buf)
		if err != nil {
			return
		}
		if n >= ipv4Header && buf[0]>>4 == 4 {
			route(buf[:n])
		}
	}
}

// Shape is what a Lane does to packets.
type Shape struct {
	Delay time.Duration
	Rate  int64 // bytes per second; 0: no limit
	Queue int64 // bytes that may wait for the transmitter
	Cut   bool  // all packets are dropped
}

// Lane is one direction of a link: a queue, a transmitter and a delay.
type Lane struct {
	Bytes, Dropped atomic.Int64 // bytes carried, and packets dropped

	packets chan packet

	mu     sync.Mutex // guards the fields below
	shape  Shape
	loss   float64
	idleAt time.Time // when the transmitter has sent what is queued
}

type packet struct {
	data []byte
	due  time.Time
}

// maxInFlight is the most packets that a lane of any shape holds.
const maxInFlight = 1 << 15

// NewLane returns a Lane.
func NewLane(s Shape) *Lane { return &Lane{packets: make(chan packet, maxInFlight), shape: s} }

// SetShape applies to all further packets.
func (l *Lane) SetShape(s Shape) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shape = s
}

// SetLoss makes the lane drop a share of its packets at random.
func (l *Lane) SetLoss(share float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.loss = share
}

// Send copies a packet onto the lane, or drops it. It is for one goroutine.
func (l *Lane) Send(data []byte) {
	due, ok := l.admit(time.Now(), int64(len(data)))
	if !ok {
		l.Dropped.Add(1)
		return
	}
	l.Bytes.Add(int64(len(data)))
	l.packets <- packet{slices.Clone(data), due}
}

// admit returns when a packet of n bytes arrives, or reports false if it is dropped.
func (l *Lane) admit(now time.Time, n int64) (due time.Time, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.shape.Cut || len(l.packets) == maxInFlight || rand.Float64() < l.loss {
		return due, false
	}
	busy := max(0, l.idleAt.Sub(now))
	if rate := l.shape.Rate; rate > 0 {
		if int64(busy.Seconds()*float64(rate))+n > l.shape.Queue {
			return due, false
		}
		busy += time.Duration(n * int64(time.Second) / rate)
	}
	l.idleAt = now.Add(busy)
	return l.idleAt.Add(l.shape.Delay), true
}

// Deliver writes each packet to a device when it is due, until stop is closed.
func (l *Lane) Deliver(device io.Writer, stop <-chan struct{}) {
	for {
		select {
		case p := <-l.packets:
			time.Sleep(time.Until(p.due))
			device.Write(p.data) // a packet that is refused is lost
		case <-stop:
			return
		}
	}
}
