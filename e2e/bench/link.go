package bench

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"sync"
	"time"

	"github.com/spokefs/spokefs/e2e/internal/tunlink"
)

// shape is what a link does to packets, each way alike.
type shape struct {
	rtt   time.Duration
	mbit  int64 // per second, IP headers included; 0: no limit
	queue int64 // bytes that wait for the transmitter; more are dropped
}

// shaped returns the shape of a link whose queue holds twice what is under way.
func shaped(rtt time.Duration, mbit int64) shape {
	return shape{rtt, mbit, max(2*int64(rtt.Seconds()*float64(mbit)*1e6/8), 256<<10)}
}

// traffic is what a link has carried.
type traffic struct {
	down, up int64 // bytes of IP to the far site, and from it
	dropped  int64 // packets
}

// link is the router between two sites: a process of its own, for it must not wait behind readers.
type link struct {
	cmd  *exec.Cmd
	in   io.WriteCloser
	out  *bufio.Reader
	pipe sync.Mutex // one question at a time
}

// routerEnv makes a process that calls Main a router.
const routerEnv = "SPOKEFS_BENCH_ROUTER"

// connect starts the router between near and far.
func connect(near, far *site) (*link, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	l := &link{cmd: exec.Command(self)}
	l.cmd.Env = append(os.Environ(), routerEnv+"=1")
	l.cmd.ExtraFiles = []*os.File{near.tun, far.tun}
	l.cmd.Stderr = os.Stderr
	if l.in, err = l.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	out, err := l.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	l.out = bufio.NewReader(out)
	return l, l.cmd.Start()
}

// set changes the shape, and gives what was carried so far.
func (l *link) set(s shape) (traffic, error) {
	return l.ask("%d %d %d\n", s.rtt/2, s.mbit*1e6/8, s.queue)
}

// carried gives what was carried so far.
func (l *link) carried() (traffic, error) { return l.ask("-1 0 0\n") }

// sample records how busy the way to the far site is in each period, in percent, until stop is called or the router fails.
func (l *link) sample(mbit int64, period time.Duration) (stop func() []int) {
	ended, result := make(chan struct{}), make(chan []int, 1)
	go func() {
		var shares []int
		defer func() { result <- shares }()
		last, err := l.carried()
		for since := time.Now(); err == nil; since = time.Now() {
			select {
			case <-ended:
				return
			case <-time.After(period):
			}
			var now traffic
			if now, err = l.carried(); err == nil {
				shares = append(shares, int(100*8*float64(now.down-last.down)/(float64(mbit)*1e6*time.Since(since).Seconds())))
				last = now
			}
		}
	}()
	return func() []int {
		close(ended)
		return <-result
	}
}

func (l *link) ask(format string, args ...any) (t traffic, err error) {
	l.pipe.Lock()
	defer l.pipe.Unlock()
	if _, err := fmt.Fprintf(l.in, format, args...); err != nil {
		return t, fmt.Errorf("router: %w", err)
	}
	line, err := l.out.ReadString('\n')
	if err == nil {
		_, err = fmt.Sscan(line, &t.down, &t.up, &t.dropped)
	}
	if err != nil {
		return t, fmt.Errorf("router: %w", err)
	}
	return t, nil
}

func (l *link) close() error {
	l.in.Close()
	return l.cmd.Wait()
}

// router is the process behind a link: it moves packets between two TUN devices, and takes a line
// of settings at a time, until its input ends.
func router() error {
	near, far := os.NewFile(3, "near"), os.NewFile(4, "far")
	down, up := tunlink.NewLane(tunlink.Shape{}), tunlink.NewLane(tunlink.Shape{})
	go tunlink.Read(near, down.Send)
	go down.Deliver(far, nil)
	go tunlink.Read(far, up.Send)
	go up.Deliver(near, nil)
	for {
		var s tunlink.Shape
		if _, err := fmt.Scanln(&s.Delay, &s.Rate, &s.Queue); err != nil {
			return nil
		}
		if s.Delay >= 0 {
			down.SetShape(s)
			up.SetShape(s)
		}
		fmt.Println(down.Bytes.Load(), up.Bytes.Load(), down.Dropped.Load()+up.Dropped.Load())
	}
}
