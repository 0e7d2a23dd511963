// Package bootclock reads CLOCK_BOOTTIME, which keeps running while the machine is suspended, without a system call.
//
// Every use of a lease reads this clock, but Go has a fast path only for the monotonic clock and the wall clock. Boot
// time is monotonic time plus the time spent suspended, and a suspension moves the wall clock against the monotonic
// one. So the kernel is asked again only when those two have moved apart.
package bootclock

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// tolerance is the largest error of the clock. A shorter suspension counts once several add up to more.
const tolerance = time.Millisecond

// clock derives boot time from two cheap clocks and an expensive one. All are durations from arbitrary origins.
type clock struct {
	cheap func() (monotonic, wall time.Duration)
	boot  func() time.Duration

	mu     sync.Mutex // held while asking the kernel
	anchor atomic.Pointer[anchor]
}

// anchor is how far the other clocks were ahead of the monotonic one when the kernel was last asked.
type anchor struct{ wall, boot time.Duration }

var start = time.Now()

var system = clock{
	cheap: func() (monotonic, wall time.Duration) {
		now := time.Now()
		return now.Sub(start), time.Duration(now.UnixNano())
	},
	boot: func() time.Duration {
		var ts unix.Timespec
		if err := unix.ClockGettime(unix.CLOCK_BOOTTIME, &ts); err != nil {
			panic(fmt.Sprintf("reading CLOCK_BOOTTIME: %v", err))
		}
		return time.Duration(ts.Nano())
	},
}

// Now returns the time since the machine started. It never goes back.
func Now() time.Duration { return system.now() }

func (c *clock) now() time.Duration {
	// The anchor is loaded after the clocks are read, so that it is never older than they are.
	monotonic, wall := c.cheap()
	if a := c.anchor.Load(); a != nil && (wall-monotonic-a.wall).Abs() < tolerance {
		return monotonic + a.boot
	}
	return c.ask()
}

// ask sets a new anchor and returns the time.
func (c *clock) ask() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	for {
		before, wallBefore := c.cheap()
		boot := c.boot()
		after, wall := c.cheap()
		if after-before > tolerance/4 || (wall-wallBefore).Abs() > tolerance/4 {
			continue // the thread or the machine was paused between the readings
		}
		a := &anchor{wall: wall - after, boot: boot - after}
		if old := c.anchor.Load(); old != nil {
			a.boot = max(a.boot, old.boot)
		}
		c.anchor.Store(a)
		return after + a.boot
	}
}
