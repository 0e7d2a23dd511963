// Package progress shows on a terminal how far a slow command has come. It prints nothing anywhere else, and nothing
// for a command that ends within Delay.
package progress

import (
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/sys/unix"
)

// Delay is how long a command runs before its bar appears.
const Delay = 500 * time.Millisecond

// Bar is one line with a label, a bar, a detail and the elapsed time. While the total is unknown, a spinner takes the
// place of the bar. It is safe for concurrent use.
type Bar struct {
	out     *os.File
	label   string
	started time.Time
	timer   *time.Timer // shows the bar; nil if out is not a terminal
	state   atomic.Pointer[state]

	mu      sync.Mutex    // guards the fields below
	screen  *mpb.Progress // nil while the bar is not shown
	bar     *mpb.Bar
	stopped bool
}

type state struct {
	done, total int64
	detail      string
}

// Start returns a bar that appears on out after Delay, if out is a terminal. The caller must call Stop before it
// prints anything else.
func Start(out *os.File, label string) *Bar {
	b := &Bar{out: out, label: label, started: time.Now()}
	b.state.Store(&state{})
	if _, err := unix.IoctlGetTermios(int(out.Fd()), unix.TCGETS); err == nil && os.Getenv("TERM") != "dumb" {
		b.timer = time.AfterFunc(Delay, b.show)
	}
	return b
}

// Enabled reports whether the bar is on a terminal, so that callers can skip work that only the bar needs.
func (b *Bar) Enabled() bool { return b.timer != nil }

// Set updates the bar. A total of 0 means that it is unknown.
func (b *Bar) Set(done, total int64, detail string) { b.state.Store(&state{done, total, detail}) }

func (b *Bar) show() {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.stopped {
		return
	}
	bar, spinner := mpb.BarStyle().Build(), mpb.SpinnerStyle().PositionLeft().Build()
	filler := mpb.BarFillerFunc(func(w io.Writer, stats decor.Statistics) error {
		s := b.state.Load()
		if s.total <= 0 {
			stats.RequestedWidth = 1
			return spinner.Fill(w, stats)
		}
		stats.Current, stats.Total = min(s.done, s.total), s.total
		return bar.Fill(w, stats)
	})
	detail := decor.Any(func(decor.Statistics) string {
		return fmt.Sprintf("%v  %s", time.Since(b.started).Round(time.Second), b.state.Load().detail)
	})
	b.screen = mpb.New(mpb.WithOutput(b.out), mpb.WithWidth(30))
	// Add fails only after Wait.
	b.bar, _ = b.screen.Add(0, filler, mpb.PrependDecorators(decor.Name(b.label)), mpb.AppendDecorators(detail))
}

// Write prints whole lines above the bar.
func (b *Bar) Write(lines []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.screen != nil {
		return b.screen.Write(lines)
	}
	return b.out.Write(lines)
}

// Stop erases the bar. It may be called more than once.
func (b *Bar) Stop() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
	if b.timer != nil {
		b.timer.Stop()
	}
	if b.screen != nil {
		b.bar.Abort(true)
		b.screen.Wait()
		b.screen = nil
	}
}
