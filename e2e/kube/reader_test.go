package kube

import (
	"crypto/sha256"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// TestMain lets the test binary act as the program of the pod "reader".
func TestMain(m *testing.M) {
	if len(os.Args) == 3 && os.Args[1] == "read-forever" {
		fmt.Println("failed:", readForever(os.Args[2]))
		os.Exit(1)
	}
	os.Exit(harness.Main(testenv.LongPackage(m)))
}

// readForever acts like a training job, and ends at the first error. It keeps a file open and reads it again and again,
// past the page cache, and appends to a log that it also keeps open. After each round it prints its number and the
// file's checksum.
func readForever(path string) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	log, err := os.Create(filepath.Join(filepath.Dir(path), "rounds"))
	if err != nil {
		return err
	}
	for round := 1; ; round++ {
		if err := unix.Fadvise(int(f.Fd()), 0, 0, unix.FADV_DONTNEED); err != nil {
			return err
		}
		sum := sha256.New()
		if _, err := io.Copy(sum, io.NewSectionReader(f, 0, math.MaxInt64)); err != nil {
			return err
		}
		if _, err := fmt.Fprintln(log, round); err != nil {
			return err
		}
		if err := log.Sync(); err != nil {
			return err
		}
		fmt.Printf("%d %x %d\n", round, sum.Sum(nil), time.Now().UnixMilli())
		time.Sleep(200 * time.Millisecond)
	}
}

// reader watches the pod that runs readForever.
type reader struct {
	*cluster
	checksum string
	checked  int // rounds
}

// rounds returns when each round so far has ended. It fails if the reader has met an error or read other content.
func (r *reader) rounds() (ends []time.Time) {
	r.t.Helper()
	for line := range strings.Lines(r.kubectl("logs reader")) {
		millis, ok := strings.CutPrefix(strings.TrimSpace(line), fmt.Sprint(len(ends)+1, " ", r.checksum, " "))
		n, err := strconv.ParseInt(millis, 10, 64)
		if !ok || err != nil {
			r.t.Fatalf("after %d rounds with the checksum %s, the reader printed: %s", len(ends), r.checksum, line)
		}
		ends = append(ends, time.UnixMilli(n))
	}
	return ends
}

// goesOn waits for a round that begins after the call, and logs the longest since the last call.
func (r *reader) goesOn() {
	r.t.Helper()
	ends := r.rounds()
	want := len(ends) + 2
	r.eventually("the reader to go on", func() error {
		if ends = r.rounds(); len(ends) < want {
			return fmt.Errorf("it has finished %d rounds", len(ends))
		}
		return nil
	})
	var longest time.Duration
	for i := max(r.checked, 1); i < len(ends); i++ {
		longest = max(longest, ends[i].Sub(ends[i-1]))
	}
	r.checked = len(ends)
	r.t.Logf("the reader has finished %d rounds; the longest in this step took %v", len(ends), longest)
}
