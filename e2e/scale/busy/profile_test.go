package busy

import (
	"bytes"
	"os"
	"regexp"
	"runtime"
	"runtime/pprof"
	"slices"
	"testing"
	"time"

	"github.com/google/pprof/profile"
)

// All nodes share one process, so the hub's part of it is taken from profiles.

// roleLabel is "hub" for the goroutines that a hub node starts.
const roleLabel = "role"

// cpuProfile samples the process.
type cpuProfile struct {
	text    bytes.Buffer
	outside chan func() // runs functions outside simulated time, to which the profiler's goroutine must not belong
	done    chan struct{}
}

// newCPUProfile must be called outside simulated time.
func newCPUProfile(t *testing.T) *cpuProfile {
	p := &cpuProfile{outside: make(chan func()), done: make(chan struct{})}
	go func() {
		for f := range p.outside {
			f()
			p.done <- struct{}{}
		}
	}()
	t.Cleanup(func() { close(p.outside) })
	return p
}

func (p *cpuProfile) start(t *testing.T) {
	var err error
	p.outside <- func() { err = pprof.StartCPUProfile(&p.text) }
	<-p.done
	must(t, err)
}

// stop returns the CPU time of the hub's goroutines, without the garbage collector's own, and of the whole process.
func (p *cpuProfile) stop(t *testing.T) (hub, all time.Duration) {
	p.outside <- pprof.StopCPUProfile
	<-p.done
	if file := os.Getenv("SPOKEFS_CPU_PROFILE"); file != "" {
		must(t, os.WriteFile(file, p.text.Bytes(), 0o644))
	}
	parsed, err := profile.Parse(&p.text)
	must(t, err)
	for _, s := range parsed.Sample {
		if all += time.Duration(s.Value[1]); slices.Contains(s.Label[roleLabel], "hub") {
			hub += time.Duration(s.Value[1])
		}
	}
	return hub, all
}

var (
	hubCode = regexp.MustCompile(`spokefs/(fabric/(hub|hubnode|consensus|state)|storage/pack)[./]|hashicorp/raft|cockroachdb/pebble/v2[./]|` +
		`grpc\.\(\*Server\)|transport\.(\(\*http2Server\)|NewServerTransport)`)
	simulation = regexp.MustCompile(`storage/mem\.|storage/disk\.\(?\*?mem|busy\.\(\*(pipe|port)\)`)
)

// hubHeap returns the live bytes that the hub's code has allocated, without the simulated disks, bucket and network.
func hubHeap(t *testing.T) (live int64) {
	runtime.GC()
	var text bytes.Buffer
	must(t, pprof.WriteHeapProfile(&text))
	if file := os.Getenv("SPOKEFS_HEAP_PROFILE"); file != "" {
		must(t, os.WriteFile(file, text.Bytes(), 0o644))
	}
	parsed, err := profile.Parse(&text)
	must(t, err)
	inUse, err := parsed.SampleIndexByName("inuse_space")
	must(t, err)
	kinds := map[*profile.Function][2]bool{}
	for _, f := range parsed.Function {
		kinds[f] = [2]bool{hubCode.MatchString(f.Name), simulation.MatchString(f.Name)}
	}
	for _, s := range parsed.Sample {
		var hub, simulated bool
		for _, l := range s.Location {
			for _, line := range l.Line {
				hub, simulated = hub || kinds[line.Function][0], simulated || kinds[line.Function][1]
			}
		}
		if hub && !simulated {
			live += s.Value[inUse]
		}
	}
	return live
}
