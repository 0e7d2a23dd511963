package machine

import (
	"fmt"
	"os"
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// allowedCores follows the cgroup's limit and the affinity. It is read before a node raises GOMAXPROCS.
var allowedCores = runtime.GOMAXPROCS(0)

const (
	cpuSampleEvery = 500 * time.Millisecond
	fullShare      = 0.85
)

// cpuSample holds running totals of CPU time.
type cpuSample struct {
	at         time.Time
	own        time.Duration
	busy, idle int64 // of the machine, in ticks
}

// sampleCPU leaves zero what it cannot read.
func sampleCPU() *cpuSample {
	s := &cpuSample{at: time.Now()}
	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &usage) == nil {
		s.own = time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	stat, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, ioWait, irq, softIRQ, stolen int64
	fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ, &stolen)
	s.busy, s.idle = user+nice+system+irq+softIRQ+stolen, idle+ioWait
	return s
}

// fullSince reports whether the machine, or the cores that the process may use, were nearly always busy.
func (s *cpuSample) fullSince(old *cpuSample, cores int) bool {
	busy, idle := float64(s.busy-old.busy), float64(s.idle-old.idle)
	return busy > fullShare*(busy+idle) || (s.own-old.own).Seconds() > fullShare*float64(cores)*s.at.Sub(old.at).Seconds()
}

// newCPUGauge returns host.Host.CPUFull. It takes samples only while it is being called, and no caller waits for one.
func newCPUGauge() func() bool {
	var full atomic.Bool
	var last atomic.Pointer[cpuSample] // nil while a sample is being taken
	last.Store(sampleCPU())
	return func() bool {
		if old := last.Load(); old != nil && time.Since(old.at) >= cpuSampleEvery && last.CompareAndSwap(old, nil) {
			go func() {
				now := sampleCPU()
				full.Store(now.fullSince(old, allowedCores))
				last.Store(now)
			}()
		}
		return full.Load()
	}
}
