package machine

import (
	"fmt"
	"os"
	"path/filepath"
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
	waited     time.Duration // for a core, by the threads that still exist
	busy, idle int64         // of the machine, in ticks
}

// sampleCPU leaves zero what it cannot read.
func sampleCPU() *cpuSample {
	s := &cpuSample{at: time.Now()}
	var usage unix.Rusage
	if unix.Getrusage(unix.RUSAGE_SELF, &usage) == nil {
		s.own = time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
	}
	threads, _ := filepath.Glob("/proc/self/task/*")
	for _, dir := range threads {
		s.waited += cpuWait(dir)
	}
	stat, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, ioWait, irq, softIRQ, stolen int64
	fmt.Sscanf(string(stat), "cpu %d %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &ioWait, &irq, &softIRQ, &stolen)
	s.busy, s.idle = user+nice+system+irq+softIRQ+stolen, idle+ioWait
	return s
}

// ThreadCPUWait returns how long the calling thread has waited for a core in all, or 0 if the kernel does not say.
func ThreadCPUWait() time.Duration { return cpuWait("/proc/thread-self") }

func cpuWait(threadDir string) time.Duration {
	stat, _ := os.ReadFile(threadDir + "/schedstat")
	var ran, waited int64
	fmt.Sscan(string(stat), &ran, &waited)
	return time.Duration(waited)
}

// fullSince reports whether the machine, or the cores that the process may use, were nearly always busy. A busy machine does
// not count if all of the process's threads were often asleep, because they were then waiting for something else.
func (s *cpuSample) fullSince(old *cpuSample, cores int) bool {
	busy, idle := float64(s.busy-old.busy), float64(s.idle-old.idle)
	own, waited := (s.own - old.own).Seconds(), (s.waited - old.waited).Seconds()
	nearlyAlways := fullShare * s.at.Sub(old.at).Seconds()
	slept := waited > 0 && own+waited < nearlyAlways // without a wait, the kernel does not count them or a thread has ended
	return (busy > fullShare*(busy+idle) && !slept) || own > nearlyAlways*float64(cores)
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
