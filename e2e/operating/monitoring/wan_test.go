package monitoring

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
)

// byteCounter is an io.Writer that counts.
type byteCounter struct{ atomic.Int64 }

func (c *byteCounter) Write(p []byte) (int, error) {
	c.Add(int64(len(p)))
	return len(p), nil
}

// proxy forwards connections to the hub, and counts their bytes by direction independently of the spoke.
func proxy(t *testing.T, hub string) (addr string, carried map[string]*byteCounter) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { l.Close() })
	carried = map[string]*byteCounter{"down": {}, "up": {}}
	pipe := func(to, from net.Conn, direction string) {
		io.Copy(to, io.TeeReader(from, carried[direction]))
		to.Close()
	}
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			if far, err := net.Dial("tcp", hub); err == nil {
				go pipe(far, near, "up")
				go pipe(near, far, "down")
			} else {
				near.Close()
			}
		}
	}()
	return l.Addr().String(), carried
}

// twice repeats each KiB of p, which makes it compress to half.
func twice(p []byte) (out []byte) {
	for piece := range slices.Chunk(p, 1<<10) {
		out = append(append(out, piece...), piece...)
	}
	return out
}

func TestWANBytesAddUp(t *testing.T) {
	w := open(t, harness.Spec{})
	addr, carried := proxy(t, w.Hub.Endpoint("hub"))
	const size, small = 8 * mib, 40
	// Each direction gets a file, a copy of it with a few bytes in front, a file that compresses to half, and small ones.
	files := func(seed byte) map[string][]byte {
		all := map[string][]byte{"1-original": noise(seed, size), "2-copy": append([]byte("shifted"), noise(seed, size)...),
			"3-text": twice(noise(seed+1, size/2))}
		for i := range byte(small) {
			all[fmt.Sprint("small", i)] = noise(seed+2+i, 10<<10)
		}
		return all
	}
	theirs := files(0)
	for name, content := range theirs {
		write(t, w.Hub, "/their"+name, content)
	}
	spoke := join(t, w, harness.Spec{Config: fmt.Sprintf("hub = %q\n", addr)})
	for name, content := range files(100) {
		write(t, spoke, "/our"+name, content)
	}
	for name, content := range theirs {
		read(t, spoke, "/their"+name, content)
	}
	read(t, spoke, "/their3-text", theirs["3-text"])

	m := scrape(t, spoke)
	for direction, cached := range map[string]float64{"down": size, "up": 0} {
		term := func(name string) float64 { return m.value(t, `wan_%s{direction=%q}`, name, direction) }
		sum := term("logical_bytes_total") - term("pending_bytes") + term("surplus_bytes") + term("metadata_bytes_total")
		for by, want := range map[string]float64{"cache": cached, "deduplication": size, "compression": size / 2} {
			saved := m.value(t, `wan_saved_bytes_total{by=%q,direction=%q}`, by, direction)
			if sum -= saved; math.Abs(saved-want) > 0.05*size {
				t.Errorf("%s: %s saved %.0f bytes, want about %.0f", direction, by, saved, want)
			}
		}
		// These terms must not be a place where errors hide.
		if surplus, metadata := term("surplus_bytes"), term("metadata_bytes_total"); surplus > 0.05*size || metadata > small*10<<10/2 {
			t.Errorf("%s: %.0f bytes of surplus and %.0f of metadata", direction, surplus, metadata)
		}
		socket := float64(carried[direction].Load())
		t.Logf("%s: the terms add up to %.0f bytes, %.2f%% of the %.0f that the proxy carried", direction, sum, 100*sum/socket, socket)
		if math.Abs(sum/socket-1) > 0.01 || math.Abs(term("socket_bytes_total")/socket-1) > 0.01 {
			t.Errorf("%s: more than 1%% off; the spoke counted %.0f on its sockets", direction, term("socket_bytes_total"))
		}
	}
}

func TestLeasesAreRenewedWhileTransfersWaitForTheRate(t *testing.T) {
	w := open(t, harness.Spec{Lease: 5 * time.Second})
	const rate = 1e6 / 8
	theirs, ours := noise(1, 32*mib), noise(2, 32*mib) // over four minutes each at that rate
	write(t, w.Hub, "/theirs", theirs)
	began := time.Now()
	spoke := join(t, w, harness.Spec{Config: "[spoke.limits]\ndownload_rate = '1mbit'\nupload_rate = '125kB/s'\n"})
	done := make(chan error, 2)
	go func() { done <- tryRead(t, spoke, "/theirs", theirs) }()
	go func() { done <- spoke.Admin.Write(t.Context(), "main", "/ours", bytes.NewReader(ours)) }()
	for _, direction := range []string{"down", "up"} {
		awaitAtLeast(t, spoke, fmt.Sprintf(`wan_throttled_seconds_total{direction=%q}`, direction), 0.1)
	}
	const renewals = `hub_calls_total{method="Renew"}`
	awaitAtLeast(t, w.Hub, renewals, scrape(t, w.Hub)[renewals]+3)

	m := scrape(t, spoke)
	const burst = 2 * mib // one chunk on each stream, and a second's worth
	for _, direction := range []string{"down", "up"} {
		if got, most := m.value(t, `wan_socket_bytes_total{direction=%q}`, direction), rate*time.Since(began).Seconds()+burst; got > most {
			t.Errorf("%s: %.0f bytes in %v, want at most %.0f", direction, got, time.Since(began), most)
		}
	}
	if m.value(t, `unsynced_age_seconds{namespace="main"}`) == 0 || m.value(t, `unsynced_bytes{namespace="main"}`) == 0 {
		t.Error("the waiting upload does not count as unsynced")
	}
	must(t, spoke.Reload(withMetrics))
	must(t, <-done)
	must(t, <-done)
	read(t, w.Hub, "/ours", ours)
	m = scrape(t, spoke)
	if m[`prefetch_bytes_total{namespace="main",result="used"}`]+m[`prefetch_bytes_total{namespace="main",result="late"}`] == 0 {
		t.Error("read-ahead is not counted")
	}
}

func TestTheDailyBudgetStopsPrefetchAndThenReads(t *testing.T) {
	// The test cannot move the spoke's midnight, so it starts after one that is near.
	if left := time.Until(time.Now().UTC().Truncate(24 * time.Hour).Add(24 * time.Hour)); left < 2*time.Minute {
		<-time.After(left)
	}
	w := open(t, harness.Spec{})
	const files = 24
	name := func(i byte) string { return fmt.Sprint("/f", i) }
	for i := range byte(files) {
		write(t, w.Hub, name(i), noise(i, mib))
	}
	budget := func(size string) string { return "[spoke.limits]\ndaily_egress = '" + size + "'\n" }
	spoke := join(t, w, harness.Spec{NFS: true, Config: budget("16MiB")})
	stopped := func(traffic string) bool {
		return scrape(t, spoke).value(t, `wan_egress_stopped{traffic=%q}`, traffic) == 1
	}
	check := func(code string) {
		t.Helper()
		out, err := w.Spokefs("status", "--check", "--socket", spoke.Socket())
		if err == nil || !strings.Contains(string(out), code) || !strings.Contains(string(out), "of 16.0 MiB") {
			t.Errorf("status --check: %v, want %s in:\n%s", err, code, out)
		}
	}
	next := byte(0)
	for ; !stopped("prefetch"); next++ {
		read(t, spoke, name(next), noise(next, mib))
	}
	check("SpokefsEgressBudgetLow")
	if out, err := w.Spokefs("warm", "main:"+name(files-1), "--socket", spoke.Socket()); err == nil || !strings.Contains(string(out), "daily_egress") {
		t.Errorf("a warm job in the readers' share: %v: %s", err, out)
	}
	read(t, spoke, name(next), noise(next, mib))
	for next++; !stopped("reads"); next++ {
		tryRead(t, spoke, name(next), noise(next, mib)) // the budget ends in the middle of one
	}
	check("SpokefsEgressBudgetSpent")
	if used := scrape(t, spoke).value(t, "wan_egress_today_bytes"); used > 18*mib {
		t.Errorf("%.0f bytes were fetched", used)
	}

	must(t, spoke.Stop())
	must(t, spoke.Start(t.Context()))
	// A file that prefetch cannot have seen.
	cold := noise(200, mib)
	write(t, w.Hub, "/cold", cold)
	if err := tryRead(t, spoke, "/cold", cold); fabric.CodeOf(err) != fabric.Quota || !strings.Contains(err.Error(), "daily_egress") {
		t.Errorf("an uncached read after a restart: %v", err)
	}
	read(t, spoke, name(0), noise(0, mib))

	// Publishing an append takes the file's manifest and its last chunk, which are not cached.
	nfs, err := nfsclient.DialAs(spoke.Endpoint("nfs"), "/main", 0, 0)
	must(t, err)
	defer nfs.Close()
	must(t, nfs.Append("/cold", strings.NewReader("more")))
	cold = append(cold, "more"...)
	read(t, w.Hub, "/cold", cold)

	must(t, spoke.Reload(budget("1GiB")+withMetrics))
	awaitAtLeast(t, spoke, "wan_egress_limit_bytes", 1<<30)
	read(t, spoke, "/cold", cold)
}
