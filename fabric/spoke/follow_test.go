package spoke_test

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/internal/retry"
)

// openLog is a file that one site keeps open for appends, and another for reading.
type openLog struct {
	t              *testing.T
	writer, reader fabric.File

	mu     sync.Mutex
	text   string // all that has been appended
	stalls int    // appends that took a round trip or more
}

func followLog(t *testing.T, a, b *farSite, start string) *openLog {
	l := &openLog{t: t, writer: must[fabric.File](t)(a.fs().Open(t.Context(), a.make("f", fabric.TypeFile), fabric.OpenWrite))}
	l.append(start)
	l.reader = must[fabric.File](t)(b.fs().Open(t.Context(), b.ino("f"), fabric.OpenRead))
	l.append("after the open\n")
	l.stalls = 0
	return l
}

func (l *openLog) append(text string) {
	took := trips(func() {
		if _, _, err := l.writer.Append(l.t.Context(), []byte(text)); err != nil {
			l.t.Error(err)
		}
	})
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text += text
	l.stalls += min(took, 1)
}

func (l *openLog) written() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text
}

// read returns up to n bytes at off, and checks that it has every append that had returned before.
func (l *openLog) read(ctx context.Context, off, n int) string {
	l.t.Helper()
	before, buf := l.written(), make([]byte, n)
	got, err := l.reader.ReadAt(ctx, buf, int64(off))
	if err != nil || !strings.HasPrefix(string(buf[:got]), before[min(off, len(before)):min(off+n, len(before))]) {
		l.t.Fatalf("at %d of %d bytes: %q, error %v", off, len(before), buf[:got], err)
	}
	return string(buf[:got])
}

func TestAFollowerDoesNotHoldUpALog(t *testing.T) {
	for name, policy := range map[string]fabric.Policy{"default": {}, "durable at the spoke": durable} {
		for _, pause := range []time.Duration{rtt / 10, 20 * rtt} {
			t.Run(fmt.Sprint(name, " ", pause), func(t *testing.T) {
				twoSites(t, policy, func(t *testing.T, _ *local.Hub, a, b *farSite) {
					l := followLog(t, a, b, strings.Repeat("0,0\n", 10_000))
					var job sync.WaitGroup
					job.Go(func() {
						for step := range 200 {
							time.Sleep(pause)
							l.append(fmt.Sprintf("%d,0.5\n", step))
						}
						l.append("done\n")
					})
					seen := l.read(t.Context(), 0, 1<<20)
					for !strings.HasSuffix(seen, "done\n") {
						seen += l.read(t.Context(), len(seen), 8<<10)
					}
					job.Wait()
					if seen != l.written() || l.stalls > 0 {
						t.Errorf("the follower has %d of %d bytes, and %d appends have waited", len(seen), len(l.written()), l.stalls)
					}
				})
			})
		}
	}
}

func TestOtherReadersOfALogTakeTheRight(t *testing.T) {
	pageFault := func(ctx context.Context) context.Context { return context.WithValue(ctx, caller.CachesKey{}, true) }
	for name, reads := range map[string]func(l *openLog){
		"from the start":         func(l *openLog) { l.read(l.t.Context(), 0, 4096) },
		"into the page cache":    func(l *openLog) { l.read(pageFault(l.t.Context()), len(l.written())-10, 4096) },
		"the same bytes, thrice": func(l *openLog) { _ = l.lastLine() + l.lastLine() + l.lastLine() },
	} {
		t.Run(name, func(t *testing.T) {
			twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
				l := followLog(t, a, b, strings.Repeat("0,0\n", 100_000))
				reads(l)
				l.lastLine()
				if took := trips(func() { l.lastLine() }); took > 0 {
					t.Errorf("another read takes %d round trips", took)
				}
			})
		})
	}
}

func (l *openLog) lastLine() string { return l.read(l.t.Context(), len(l.written())-10, 10) }

func TestAFollowerSeesOtherChangesThanAppends(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		l, ctx := followLog(t, a, b, "first\n"), t.Context()
		l.lastLine()
		_, _, err := l.writer.WriteAt(ctx, []byte("FIRST"), 0)
		a.must(err)
		l.text = "FIRST" + l.text[5:]
		l.read(ctx, 0, 100)
		a.must(errOf(a.fs().SetAttr(ctx, l.writer.Ino(), fabric.SetAttr{Set: fabric.SetSize})))
		l.text = ""
		l.append("again\n")
		a.must(a.remove("f"))
		a.must(l.writer.Close(ctx))
		time.Sleep(100 * rtt)
		if got := l.read(ctx, 0, 100); got != "again\n" {
			t.Errorf("the removed file has %q", got)
		}
		b.must(l.reader.Close(ctx))
		time.Sleep(100 * rtt)
		if _, err := a.fs().Stat(ctx, l.writer.Ino()); fabric.CodeOf(err) != fabric.Stale {
			t.Errorf("after the last close: %v", err)
		}
	})
}

func TestASizeDoesNotWaitForAFollowersPublish(t *testing.T) {
	eachStat(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite, stat statCall) {
		l := followLog(t, a, b, "first\n")
		end := len(l.written())
		h.Bucket.SlowPuts.Store(true)
		l.append(strings.Repeat("more\n", 20_000))
		var reader sync.WaitGroup
		reader.Go(func() { l.read(t.Context(), end, 100) })
		time.Sleep(3 * rtt)
		took := trips(func() {
			if got, err := stat(b, l.writer.Ino()); err != nil || got.Size != int64(len(l.written())) {
				t.Errorf("got %+v, error %v", got, err)
			}
		})
		if took > 6 {
			t.Errorf("it took %d round trips", took)
		}
		h.Bucket.SlowPuts.Store(false)
		reader.Wait()
	})
}

func TestOnlyAFileThatItsWriterHasOpenIsFollowed(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		isCached := func(f fabric.File) bool { return must[fabric.Attr](t)(f.Stat(t.Context())).Fresh > 0 }
		open := func(ino fabric.Ino) fabric.File {
			return must[fabric.File](t)(b.fs().Open(t.Context(), ino, fabric.OpenRead))
		}
		a.add("closed", "text")
		if !isCached(open(b.ino("closed"))) {
			t.Error("a file that its writer has closed may not be cached")
		}
		l := followLog(t, a, b, "first\n")
		if isCached(open(l.writer.Ino())) {
			t.Error("a log may be cached")
		}
		a.must(l.writer.Close(t.Context()))
		if !isCached(open(l.writer.Ino())) {
			t.Error("a finished log may not be cached")
		}
	})
}

// keepAppending appends a line four times in each round trip, until stop is called. stop returns how long the writer has waited.
func (l *openLog) keepAppending() (stop func() time.Duration) {
	var job sync.WaitGroup
	var waited time.Duration
	ctx, cancel := context.WithCancel(l.t.Context())
	job.Go(func() {
		for retry.Sleep(ctx, rtt/4) {
			began := time.Now()
			l.append("0,0.5\n")
			waited += time.Since(began)
		}
	})
	return func() time.Duration {
		cancel()
		job.Wait()
		return waited
	}
}

// readToEnd reads on from off as cat does, with a pause after each read. It gives up after a minute.
func (l *openLog) readToEnd(off int, pause time.Duration) {
	for began := time.Now(); time.Since(began) < time.Minute; time.Sleep(pause) {
		n := len(l.read(l.t.Context(), off, 8<<10))
		if off += n; n == 0 {
			return
		}
	}
	l.t.Errorf("the reader is at %d of %d bytes", off, len(l.written()))
}

func TestANewReaderGetsToTheEndOfABusyLog(t *testing.T) {
	for _, lines := range []int{10, 1 << 20} {
		t.Run(fmt.Sprint(lines, " lines"), func(t *testing.T) {
			twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
				l := followLog(t, a, b, strings.Repeat("0,0\n", lines))
				a.must(l.writer.Sync(t.Context()))
				stop := l.keepAppending()
				took := trips(func() {
					l.reader = must[fabric.File](t)(b.fs().Open(t.Context(), l.writer.Ino(), fabric.OpenRead))
					l.readToEnd(0, 100*time.Microsecond)
				})
				if waited := stop(); took > 12 || waited > 12*rtt {
					t.Errorf("it took %d round trips, and the writer has waited for %v", took, waited)
				}
			})
		})
	}
}

func TestAFollowerThatChasesTheEndReachesIt(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		l := followLog(t, a, b, "first\n")
		stop, began := l.keepAppending(), time.Now()
		l.readToEnd(0, time.Millisecond)
		time.Sleep(5 * rtt)
		if waited := stop(); waited > time.Since(began)/20 {
			t.Errorf("the writer has waited for %v of %v", waited, time.Since(began))
		}
	})
}

func TestASlowReaderOfALongLogLeavesTheWriterMostOfTheTime(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		l := followLog(t, a, b, strings.Repeat("0,0\n", 1<<20))
		stop, began := l.keepAppending(), time.Now()
		l.readToEnd(0, 10*time.Millisecond)
		if waited := stop(); waited > time.Since(began)/3 {
			t.Errorf("the writer has waited for %v of %v", waited, time.Since(began))
		}
	})
}
