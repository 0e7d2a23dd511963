package direct

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/internal/hedge"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer"
)

const (
	secretURL = "http://bucket.test/pack?signature=SECRET"
	blobLen   = minAhead
)

// testBucket is a Reader whose connections are pipes to a function.
type testBucket struct {
	*Reader
	answer atomic.Pointer[func(w io.Writer, r *http.Request)]
	log    bytes.Buffer
	dials  atomic.Int64
}

func newTestBucket(t *testing.T, answer func(w io.Writer, r *http.Request)) *testBucket {
	b := &testBucket{}
	b.answer.Store(&answer)
	var servers sync.WaitGroup
	dial := func(context.Context, string) (net.Conn, error) {
		b.dials.Add(1)
		near, far := net.Pipe()
		servers.Go(func() {
			for in := bufio.NewReader(far); ; {
				r, err := http.ReadRequest(in)
				if err != nil {
					return
				}
				(*b.answer.Load())(far, r)
			}
		})
		return near, nil
	}
	b.Reader = NewReader(Deps{Dial: dial, Log: slog.New(slog.NewTextHandler(&b.log, nil))})
	b.Allow([]string{"main"})
	t.Cleanup(func() {
		b.Close()
		servers.Wait()
	})
	return b
}

// sendPart answers with the first n bytes of a range of two blobs.
func sendPart(n int) func(io.Writer, *http.Request) {
	return func(w io.Writer, _ *http.Request) {
		fmt.Fprintf(w, "HTTP/1.1 206 OK\r\nContent-Range: bytes 16-%d/9999999\r\nContent-Length: %d\r\n\r\n%s", 15+2*blobLen, 2*blobLen, make([]byte, n))
	}
}

var twoRefs = []storage.Ref{{Sum: [32]byte{1}, Len: blobLen}, {Sum: [32]byte{2}, Len: blobLen}}

func twoBlobs(context.Context, []storage.Ref) ([]Range, error) {
	return []Range{{Off: 16, GetOff: 16, GetLen: 2 * blobLen, URL: secretURL, Blobs: []Blob{{Len: blobLen}, {Index: 1, Len: blobLen}}}}, nil
}

// delivers returns how many blobs a fetch yields, a moment later.
func (b *testBucket) delivers(ctx context.Context, locate Locate) int {
	time.Sleep(time.Millisecond)
	return len(slices.Collect(b.Fetch(ctx, "main", transfer.Request{Class: storage.ReadAhead}, twoRefs, locate)))
}

func TestFailuresAreReportedWithoutTheURL(t *testing.T) {
	echo := func(format string) func(io.Writer, *http.Request) {
		return func(w io.Writer, r *http.Request) { fmt.Fprintf(w, format, r.RequestURI) }
	}
	for want, c := range map[string]struct {
		answer    func(io.Writer, *http.Request)
		delivered int
	}{
		"get from bucket.test: the bucket has been silent": {func(io.Writer, *http.Request) {}, 0},
		"reply: the bucket has been silent":                {sendPart(blobLen + 1), 1},
		"status 403":                                       {echo("HTTP/1.1 403 %[1]s\r\nConnection: close\r\n\r\n%[1]s"), 0},
		"status 307":                                       {echo("HTTP/1.1 307 Moved\r\nContent-Length: 0\r\nLocation: http://other.test%s\r\n\r\n"), 0},
		"another range":                                    {echo("HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n%s"), 0},
		"not valid HTTP":                                   {echo("%s\r\n\r\n"), 0},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newTestBucket(t, c.answer)
			n, stats := b.delivers(t.Context(), twoBlobs), b.Stats()
			if n != c.delivered || stats.Failed != 1 || b.dials.Load() != 1 || !strings.Contains(stats.Problem, want) {
				t.Errorf("want %q: got %d blobs over %d connections, %+v", want, n, b.dials.Load(), stats)
			}
			if text := b.log.String(); !strings.Contains(text, want) || strings.Contains(text+stats.Problem, "SECRET") {
				t.Errorf("want %q: the log has %s", want, text)
			}
		})
	}
	ranges, _ := twoBlobs(t.Context(), nil)
	if text := fmt.Sprintf("%+v", ranges); strings.Contains(text, "SECRET") {
		t.Errorf("a range prints as %s", text)
	}
}

func TestASilentBucketIsTriedRarelyUntilItWorks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newTestBucket(t, func(io.Writer, *http.Request) {})
		for end := time.Now().Add(time.Hour); time.Now().Before(end); time.Sleep(time.Second) {
			b.delivers(t.Context(), twoBlobs)
		}
		if n := b.dials.Load(); n < 10 || n > 18 {
			t.Errorf("%d attempts in an hour", n)
		}
		b.answer.Store(new(sendPart(2 * blobLen)))
		time.Sleep(longestPause)
		before := b.dials.Load()
		n := b.delivers(t.Context(), twoBlobs) + b.delivers(t.Context(), twoBlobs)
		if s := b.Stats(); n != 4 || s.Problem != "" || s.Bytes != 4*blobLen || s.Received <= s.Bytes || b.dials.Load() != before+1 {
			t.Errorf("%d blobs over %d connections, %+v", n, b.dials.Load()-before, s)
		}
	})
}

func TestWhatIsLeftToTheHub(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, ctx := newTestBucket(t, sendPart(2*blobLen)), t.Context()
		leaderless := func(context.Context, []storage.Ref) ([]Range, error) { return nil, fabric.Unavailable }
		late := func(ctx context.Context, refs []storage.Ref) ([]Range, error) {
			time.Sleep(Lifetime)
			return twoBlobs(ctx, refs)
		}
		n := b.delivers(ctx, leaderless) + b.delivers(ctx, late)
		n += len(slices.Collect(b.Fetch(ctx, "other", transfer.Request{Class: storage.ReadAhead}, twoRefs, twoBlobs)))
		n += len(slices.Collect(b.Fetch(ctx, "main", transfer.Request{Class: storage.Demand}, twoRefs, twoBlobs)))
		n += len(slices.Collect(b.Fetch(ctx, "main", transfer.Request{Class: storage.Scrub}, twoRefs, twoBlobs)))
		if n > 0 || b.dials.Load() > 0 || b.Stats().Failed > 0 {
			t.Errorf("%d blobs over %d connections, %+v", n, b.dials.Load(), b.Stats())
		}

		watch := &transfer.DirectRead{}
		watched := func() int {
			return len(slices.Collect(b.Fetch(ctx, "main", transfer.Request{Class: storage.ReadAhead, Direct: watch}, twoRefs, twoBlobs)))
		}
		first := watched()
		watch.Mismatch()
		time.Sleep(firstPause)
		if again := watched(); first != 2 || again != 0 || b.Stats().Failed != 1 {
			t.Errorf("%d blobs, and %d after a mismatch: %+v", first, again, b.Stats())
		}
	})
}

func TestMalformedRangesAreRefused(t *testing.T) {
	for name, r := range map[string]Range{
		"no blobs": {}, "unknown ref": {GetLen: 9, Blobs: []Blob{{Index: 2, Len: 1}}}, "negative ref": {GetLen: 9, Blobs: []Blob{{Index: -1, Len: 1}}},
		"twice": {GetLen: 9, Blobs: []Blob{{Len: 1}, {Len: 1}}}, "huge": {GetLen: 1 << 31, Blobs: []Blob{{Len: 1 << 31}}},
		"short": {GetLen: 1, Blobs: []Blob{{Len: 2}}}, "negative offset": {Off: -1, GetLen: 9, Blobs: []Blob{{Len: 1}}},
	} {
		if err := check([]Range{r}, 2); !errors.Is(err, errMalformed) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// The golden file has the reply of docs/internals/protocols/wire.md: neighbours share a range, but not over a gap or beyond 4 MiB.
func TestRangesGolden(t *testing.T) {
	var places []Place
	for i, p := range []Place{
		{Pack: "b", Off: 26}, {Pack: "b", Off: 16}, {Pack: "b", Off: 37}, {Pack: "a", Off: 47}, {Pack: "b", Off: 16},
		{Pack: "a", Off: 57, Len: 4<<20 - 10},
	} {
		p.Blob = Blob{Index: i, Kind: storage.Chunk, Form: storage.Raw, Len: p.Len + 10}
		places = append(places, p)
	}
	ranges := group(places, 4<<20)
	for i := range ranges {
		r := &ranges[i]
		r.GetOff, r.GetLen, r.URL = r.Off, r.Len(), URL("https://bucket.example.org/"+r.Pack)
	}
	ranges[0].Key, ranges[0].GetOff, ranges[0].GetLen = make([]byte, 32), 0, 16<<10
	got, err := json.Marshal(ranges)
	if err != nil || len(ranges) != 4 || check(ranges, len(places)) != nil {
		t.Fatalf("%s: %v", got, err)
	}
	golden.Format(t, "testdata/ranges-v1.golden", got)
}

func TestOnlyRepeatedFailuresPauseDirectReads(t *testing.T) {
	for _, status := range []int{503, 500, 429, 404, 403} {
		synctest.Test(t, func(t *testing.T) {
			refuse := func(w io.Writer, _ *http.Request) {
				fmt.Fprintf(w, "HTTP/1.1 %d No\r\nContent-Length: 0\r\n\r\n", status)
			}
			b := newTestBucket(t, refuse)
			afterFailures := func(n int) int {
				b.answer.Store(&refuse)
				for range n {
					b.delivers(t.Context(), twoBlobs)
				}
				b.answer.Store(new(sendPart(2 * blobLen)))
				return b.delivers(t.Context(), twoBlobs)
			}
			for range 3 {
				if n := afterFailures(maxFailures - 1); n != 2 || b.Stats().Paused {
					t.Errorf("%d blobs after an occasional %d: %+v", n, status, b.Stats())
				}
			}
			if n, s := afterFailures(maxFailures), b.Stats(); n != 0 || !s.Paused || !strings.Contains(s.Problem, fmt.Sprint(status)) {
				t.Errorf("%d blobs after a run of %d: %+v", n, status, s)
			}
			time.Sleep(firstPause)
			if n, s := afterFailures(0), b.Stats(); n != 2 || s.Paused || s.Problem != "" {
				t.Errorf("%d blobs after the pause: %+v", n, s)
			}
		})
	}
}

func TestALateAnswerIsAskedForAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int64
		b := newTestBucket(t, func(w io.Writer, r *http.Request) {
			if requests.Add(1) != hedge.Cost+1 {
				time.Sleep(30 * time.Millisecond)
				sendPart(2*blobLen)(w, r)
			}
		})
		for i := range hedge.Cost + 2 {
			began := time.Now()
			if n := b.delivers(t.Context(), twoBlobs); n != 2 || time.Since(began) > 150*time.Millisecond {
				t.Errorf("fetch %d brought %d blobs after %v", i, n, time.Since(began))
			}
		}
		if requests.Load() != hedge.Cost+3 || b.Stats().Failed != 0 {
			t.Errorf("%d requests, %+v", requests.Load(), b.Stats())
		}
	})
}
