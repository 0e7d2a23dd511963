package monitoring

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

const (
	mib = 1 << 20
	// withMetrics is valid in the file of a hub and of a spoke.
	withMetrics = "[spoke.metrics]\nlisten = '127.0.0.1:0'\n"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// open starts a hub that serves its metrics.
func open(t *testing.T, hub harness.Spec) *harness.World {
	t.Parallel()
	hub.Config += "[hub.metrics]\nlisten = '127.0.0.1:0'\n"
	return harness.Open(t, hub)
}

// join starts the spoke "west", which serves its metrics.
func join(t *testing.T, w *harness.World, spoke harness.Spec) *harness.Node {
	t.Helper()
	spoke.Config += withMetrics
	n, err := w.Join(t.Context(), "west", spoke)
	must(t, err)
	return n
}

// noise returns bytes that do not compress.
func noise(seed byte, n int) []byte {
	p := make([]byte, n)
	rand.NewChaCha8([32]byte{seed}).Read(p)
	return p
}

func write(t *testing.T, n *harness.Node, path string, content []byte) {
	t.Helper()
	must(t, n.Admin.Write(t.Context(), "main", path, bytes.NewReader(content)))
}

func tryRead(t *testing.T, n *harness.Node, path string, want []byte) error {
	var got bytes.Buffer
	if err := n.Admin.Read(t.Context(), "main", path, &got); err != nil {
		return err
	}
	if !bytes.Equal(got.Bytes(), want) {
		return fmt.Errorf("%s has other content: %d bytes, want %d", path, got.Len(), len(want))
	}
	return nil
}

func read(t *testing.T, n *harness.Node, path string, want []byte) {
	t.Helper()
	must(t, tryRead(t, n, path, want))
}

func get(url string) (status int, body string, err error) {
	resp, err := http.Get(url)
	if err != nil {
		return 0, "", err
	}
	defer resp.Body.Close()
	p, err := io.ReadAll(resp.Body)
	return resp.StatusCode, string(p), err
}

// scraped is the samples of one scrape, by name and labels as they are written, without "spokefs_".
type scraped map[string]float64

func scrape(t *testing.T, n *harness.Node) scraped {
	t.Helper()
	_, body, err := get(n.Endpoint("metrics") + "/metrics")
	must(t, err)
	all := scraped{}
	for line := range strings.SplitSeq(body, "\n") {
		if sample, ok := strings.CutPrefix(line, "spokefs_"); ok {
			at := strings.LastIndexByte(sample, ' ')
			all[sample[:at]], err = strconv.ParseFloat(sample[at+1:], 64)
			must(t, err)
		}
	}
	return all
}

// value returns a sample that must exist.
func (s scraped) value(t *testing.T, format string, args ...any) float64 {
	t.Helper()
	series := fmt.Sprintf(format, args...)
	v, ok := s[series]
	if !ok {
		t.Fatalf("no sample %s", series)
	}
	return v
}

// awaitAtLeast waits until a sample has reached a value.
func awaitAtLeast(t *testing.T, n *harness.Node, series string, least float64) {
	t.Helper()
	harness.Eventually(t, series, func() error {
		if v := scrape(t, n)[series]; v < least {
			return fmt.Errorf("it is %v, want at least %v", v, least)
		}
		return nil
	})
}
