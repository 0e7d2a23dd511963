package growth

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

var (
	length = flag.Duration("length", time.Hour, "how long the work goes on")
	pace   = flag.Duration("pace", 12*time.Second, "the time from one round of work to the next")
)

const samples = 60

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// With these settings, caches are full and garbage is deleted within minutes.
const (
	spokeConfig = "cache = \"64MiB\"\njournal = \"16MiB\"\n"
	hubConfig   = `state_cache = "8MiB"
drain = "1m"
collect = "1m"
orphan = "1m"
scrub = "10m"
backup = { every = "1m", keep = 2 }
`
)

func TestNothingKeepsGrowing(t *testing.T) {
	harness.OnlyByTarget(t, "growth", "it takes an hour")
	w := harness.Open(t, harness.Spec{HubConfig: hubConfig, Config: spokeConfig})
	bucket := filepath.Join(w.Hub.Data(), "bucket")
	gauges := append(gaugesOf(t, "hub", w.Hub), &gauge{name: "bucket KiB", slack: 32 << 10, read: func() int64 { return diskKiB(t, bucket) }})
	var sites []*site
	for _, name := range []string{"east", "west"} {
		s := joinSite(t, w, name)
		startReaders(t, s)
		sites = append(sites, s)
		gauges = append(gauges, gaugesOf(t, name, s.Node)...)
	}
	fillCaches(t, sites[0], sites[1])
	began, rounds := time.Now(), 0
	tick := time.NewTicker(*pace)
	defer tick.Stop()
	for i := range time.Duration(samples) {
		for ; time.Since(began) < *length*(i+1)/samples; <-tick.C {
			round(t, w, sites[rounds%2], sites[1-rounds%2], rounds)
			rounds++
		}
		line := fmt.Sprintf("%v, %d rounds", time.Since(began).Round(time.Second), rounds)
		for _, g := range gauges {
			g.samples = append(g.samples, g.read())
			line += fmt.Sprintf(", %s %d", g.name, g.samples[i])
		}
		t.Log(line)
	}
	for _, g := range gauges {
		if floors, growing := keepsGrowing(g.samples, g.slack); growing {
			t.Errorf("%s keeps growing: %v", g.name, floors)
		} else {
			t.Logf("%s is steady: %v", g.name, floors)
		}
	}
	if found, err := w.Hub.Admin.Fsck(t.Context(), admin.Fsck{}); err != nil || len(found) > 0 {
		t.Errorf("fsck: %v, %v", found, err)
	}
}

// gauge is one figure that must not keep growing.
type gauge struct {
	name    string
	slack   int64
	read    func() int64
	samples []int64
}

func gaugesOf(t *testing.T, name string, n *harness.Node) []*gauge {
	return []*gauge{
		{name: name + " heap KiB", slack: 2 << 10, read: func() int64 {
			const allocated = `# HeapAlloc = (\d+)`
			profiled(t, n, "heap", allocated) // pooled buffers outlast one collection
			return profiled(t, n, "heap", allocated) >> 10
		}},
		{name: name + " goroutines", slack: 8, read: func() int64 { return profiled(t, n, "goroutine", `total (\d+)`) }},
		{name: name + " descriptors", slack: 8, read: func() int64 {
			open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", n.PID()))
			must(t, err)
			return int64(len(open))
		}},
		{name: name + " disk KiB", slack: 8 << 10, read: func() int64 { return diskKiB(t, n.Data()) }},
	}
}

// profiled returns a number from one of a node's profiles. The node collects its garbage before a heap profile.
func profiled(t *testing.T, n *harness.Node, profile, pattern string) int64 {
	dial := func(context.Context, string, string) (net.Conn, error) { return net.Dial("unix", n.Socket()) }
	client := http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
	resp, err := client.Get("http://node/debug/pprof/" + profile + "?debug=1&gc=1")
	must(t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	must(t, err)
	found := regexp.MustCompile(pattern).FindSubmatch(text)
	if found == nil {
		t.Fatalf("the %s profile lacks %q: %.200s", profile, pattern, text)
	}
	number, err := strconv.ParseInt(string(found[1]), 10, 64)
	must(t, err)
	return number
}

// diskKiB returns the space that a tree takes, without a bucket inside it. It also leaves out the Raft logs, which are first
// cut after 150,000 entries. Package consensus tests their bounds.
func diskKiB(t *testing.T, root string) (total int64) {
	must(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
		switch {
		case errors.Is(err, fs.ErrNotExist) && path != root:
		case err != nil:
			return err
		case path == filepath.Join(root, "bucket"):
			return filepath.SkipDir
		case filepath.Ext(path) != ".wal":
			total += info.Sys().(*syscall.Stat_t).Blocks / 2
		}
		return nil
	}))
	return total
}
