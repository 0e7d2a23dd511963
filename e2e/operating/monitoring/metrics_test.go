package monitoring

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/fabric/admin"
)

func TestRequestsAreCountedAndSlowOnesLogged(t *testing.T) {
	w := open(t, harness.Spec{})
	spoke := join(t, w, harness.Spec{NFS: true, S3: true, Config: "[log]\njson = true\nslow = '1ns'\n"})
	clients := clientsOf(t, w, spoke)
	for i, c := range clients {
		series := func(name, op string) string { return fmt.Sprintf(`%s{operation=%q,protocol=%q}`, name, op, c.protocol) }
		c.readsCold(t, w, "cold-"+c.protocol, byte(i))
		must(t, c.write("new-"+c.protocol, noise(byte(10+i), 100_000)))
		for n := range 20 {
			if _, err := c.read(fmt.Sprint("missing-", c.protocol, n)); err == nil {
				t.Fatal("read a missing file")
			}
		}
		refused := fmt.Sprintf(`request_errors_total{operation=%q,outcome="refused",protocol=%q}`, c.lookupOp, c.protocol)
		if c.protocol != "fuse" { // where a missing name is a cacheable answer
			awaitAtLeast(t, spoke, refused, 20)
		}
		awaitAtLeast(t, spoke, series("requests_total", c.lookupOp), 20)
		m := scrape(t, spoke)
		for name, want := range map[string]float64{
			series("request_bytes_total", c.readOp): mib, series("request_bytes_total", c.writeOp): 100_000,
			series("request_duration_seconds_count", c.writeOp): m[series("requests_total", c.writeOp)],
			strings.Replace(refused, "refused", "failed", 1):    0,
		} {
			if got := m.value(t, "%s", name); got != want {
				t.Errorf("%s is %v, want %v", name, got, want)
			}
		}
	}
	write(t, w.Hub, "/cold-nfs", []byte("another site's change"))
	m := scrape(t, spoke)
	for _, name := range []string{`cache_reads_total{namespace="main",result="miss"}`, `data_wait_seconds_total{namespace="main"}`,
		`lease_round_trip_seconds{namespace="main"}`, `recalls_received_total{namespace="main"}`, `slow_operations_total{protocol="s3"}`} {
		if m.value(t, "%s", name) <= 0 {
			t.Errorf("%s is 0", name)
		}
	}
	for name := range m {
		if strings.Contains(name, "missing-") || strings.Contains(name, "cold-") {
			t.Errorf("a file name is a label: %s", name)
		}
	}

	// Only ten slow operations are logged per second, so the read is repeated until it is among them.
	harness.Eventually(t, "a slow read is logged with its path", func() error {
		_, err := clients[1].read("new-nfs")
		must(t, err)
		log, err := os.ReadFile(spoke.Data() + ".log")
		must(t, err)
		for line := range strings.Lines(string(log)) {
			var entry struct{ Msg, Protocol, Path string }
			if err := json.Unmarshal([]byte(line), &entry); err != nil && strings.HasSuffix(line, "\n") {
				t.Fatalf("a log line is not JSON: %s", line)
			}
			if entry.Msg == "slow operation" && entry.Protocol == "nfs" && entry.Path == "/new-nfs" {
				return nil
			}
		}
		return fmt.Errorf("the log has %d bytes", len(log))
	})
}

// report is the output of 'spokefs status --json'.
type report struct {
	Healthy  bool
	Findings []admin.Finding
	Fabric   *admin.Fabric
}

// awaitFindings waits until status at a node reports exactly these codes, with the matching exit status.
func awaitFindings(t *testing.T, w *harness.World, n *harness.Node, codes ...string) (r report) {
	t.Helper()
	harness.Eventually(t, fmt.Sprint("status finds ", codes), func() error {
		out, failed := w.Spokefs("status", "--check", "--json", "--socket", n.Socket())
		r = report{}
		if err := json.NewDecoder(strings.NewReader(string(out))).Decode(&r); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		var got []string
		for _, f := range r.Findings {
			got = append(got, f.Code)
		}
		if slices.Sort(got); !slices.Equal(got, codes) {
			return fmt.Errorf("%+v", r.Findings)
		}
		if healthy := len(codes) == 0; r.Healthy != healthy || (failed == nil) != healthy {
			t.Fatalf("healthy is %v, and the exit status %v", r.Healthy, failed)
		}
		return nil
	})
	return r
}

func awaitHealth(t *testing.T, url string, status int, text string) {
	t.Helper()
	harness.Eventually(t, url, func() error {
		if got, body, err := get(url); got != status || !strings.Contains(body, text) {
			return fmt.Errorf("%d %q, %v", got, body, err)
		}
		return nil
	})
}

func TestHealthChecksFollowAnOutageOfTheHub(t *testing.T) {
	w := open(t, harness.Spec{Lease: 5 * time.Second})
	addr, err := harness.FreeAddr()
	must(t, err)
	spoke, err := w.Join(t.Context(), "west", harness.Spec{Config: fmt.Sprintf("[spoke.metrics]\nlisten = %q\n", addr)})
	must(t, err)
	healthz, readyz := "http://"+addr+"/healthz", "http://"+addr+"/readyz"
	awaitHealth(t, readyz, http.StatusOK, "ok")
	awaitHealth(t, w.Hub.Endpoint("metrics")+"/readyz", http.StatusOK, "ok")
	awaitFindings(t, w, spoke)

	w.Hub.Kill()
	awaitHealth(t, readyz, http.StatusServiceUnavailable, "the lease on main has lapsed")
	awaitHealth(t, healthz, http.StatusOK, "ok")
	awaitFindings(t, w, spoke, "SpokefsHubUnreachable", "SpokefsLeaseLapsed")
	if m := scrape(t, spoke); m.value(t, "ready")+m.value(t, "wan_connected")+m.value(t, `lease_state{namespace="main",state="live"}`) != 0 {
		t.Errorf("the metrics do not show the outage: %v", m)
	}

	spoke.Kill()
	started := make(chan error, 1)
	go func() { started <- spoke.Start(t.Context()) }()
	awaitHealth(t, readyz, http.StatusServiceUnavailable, "starting: cannot reach the hub")
	awaitHealth(t, healthz, http.StatusOK, "ok")
	must(t, w.Hub.Start(t.Context()))
	must(t, <-started)
	awaitHealth(t, readyz, http.StatusOK, "ok")
}

func TestStatusShowsTheWholeFabric(t *testing.T) {
	w := open(t, harness.Spec{Cluster: true, Lease: 5 * time.Second})
	for _, name := range []string{"hub-2", "hub-3"} {
		_, err := w.JoinHub(t.Context(), name)
		must(t, err)
	}
	spoke := join(t, w, harness.Spec{Wan: "40ms"})
	_, followers, err := w.Leader(t.Context())
	must(t, err)
	asked, lost := followers[0], followers[1]
	_, err = lost.Admin.Backup(t.Context())
	must(t, err)
	harness.Eventually(t, "the spoke reports its round trip", func() error {
		f := awaitFindings(t, w, asked).Fabric
		if len(f.Hubs) != 3 || len(f.Spokes) != 1 || f.Spokes[0].RoundTrip < 40*time.Millisecond || f.LastBackup.IsZero() || f.Bucket.Puts == 0 {
			return fmt.Errorf("%+v", f)
		}
		return nil
	})

	must(t, spoke.Stop())
	lost.Kill()
	awaitFindings(t, w, asked, "SpokefsHubNodeDown", "SpokefsNodeUnreachable")
	out, err := w.Spokefs("status", "--socket", asked.Socket())
	must(t, err)
	t.Logf("\n%s", out)
	for _, want := range []string{"SPOKE NODE", "PROBLEM: no node of spoke west is connected", "to do: Start the node."} {
		if !strings.Contains(string(out), want) {
			t.Errorf("status lacks %q", want)
		}
	}
}

func TestNFS4IsCountedUnderTheNamesOfVersion3(t *testing.T) {
	spoke := join(t, open(t, harness.Spec{}), harness.Spec{NFS: true})
	c, err := nfs4client.Dial(spoke.Endpoint("nfs"), "/main", 0, 0)
	must(t, err)
	defer c.Close()
	must(t, c.Put("file", noise(1, 100_000)))
	_, err = c.Get("file")
	must(t, err)
	if _, err := c.Stat("missing"); err == nil {
		t.Fatal("found a missing file")
	}
	awaitAtLeast(t, spoke, `request_errors_total{operation="lookup",outcome="refused",protocol="nfs"}`, 1)
	m := scrape(t, spoke)
	for name, want := range map[string]float64{
		`request_bytes_total{operation="read",protocol="nfs"}`:  100_000,
		`request_bytes_total{operation="write",protocol="nfs"}`: 100_000,
		`requests_total{operation="open",protocol="nfs"}`:       2,
	} {
		if got := m.value(t, "%s", name); got != want {
			t.Errorf("%s is %v, want %v", name, got, want)
		}
	}
}
