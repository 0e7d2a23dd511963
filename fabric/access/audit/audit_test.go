package audit

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage/disk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// clock advances by step at each reading.
func clock(step time.Duration) func() time.Time {
	now := time.Date(2026, 1, 2, 0, 0, 0, 0, time.UTC)
	return func() time.Time {
		now = now.Add(step)
		return now
	}
}

func readAll(t *testing.T, l *Log, q admin.AuditQuery) (all []admin.AuditEntry) {
	t.Helper()
	for {
		page, err := l.Query(q)
		must(t, err)
		if all, q.Before = append(all, page.Items...), page.Next; page.Next == "" {
			return all
		}
	}
}

func TestGolden(t *testing.T) {
	golden, err := os.ReadFile("testdata/segment-v1.golden")
	must(t, err)
	data := disk.NewMem()
	dir, err := data.Dir(DirName)
	must(t, err)
	must(t, disk.WriteFile(dir, "change-1886caf21c963200bbbbbbbb.jsonl", append(golden, `{"id":"half a li`...)))
	all := readAll(t, New(data, "hub-2", time.Now), admin.AuditQuery{})
	if text, _ := json.Marshal(all); string(text) != "["+strings.Split(string(golden), "\n")[1]+"]" {
		t.Errorf("got %s", text)
	}
}

func TestAnEntrySurvivesALossOfPower(t *testing.T) {
	data := disk.NewMem()
	must(t, New(data, "hub-1", time.Now).Record(Change, &admin.AuditEntry{Action: "first", Outcome: admin.AuditStarted}))
	after := New(data.Crash(rand.New(rand.NewPCG(1, 1)), 0), "hub-1", time.Now)
	if all := readAll(t, after, admin.AuditQuery{}); len(all) != 1 || all[0].Outcome != admin.AuditStarted {
		t.Errorf("got %+v", all)
	}
}

func TestAFullDiskFailsOnlyWhileItLasts(t *testing.T) {
	var full disk.Full
	l := New(disk.Faulty(disk.NewMem(), full.Plan), "hub-1", clock(time.Second))
	for i, isFull := range []bool{false, true, true, false} {
		full.Set(isFull)
		if err := l.Record(Change, &admin.AuditEntry{Action: fmt.Sprint(i)}); (err != nil) != isFull {
			t.Errorf("entry %d: %v", i, err)
		}
	}
	if all := readAll(t, l, admin.AuditQuery{}); len(all) != 2 || all[0].Action != "3" {
		t.Errorf("got %+v", all)
	}
}

func TestAFloodIsCountedAndHidesNoUser(t *testing.T) {
	l := New(disk.NewMem(), "hub-1", clock(time.Microsecond))
	const flood = 20_000
	long := strings.Repeat("x", 10_000)
	for i := range flood {
		must(t, l.Refuse(admin.AuditEntry{From: fmt.Sprintf("10.0.%d.%d:1", i/256, i%256), Action: long}, false))
	}
	must(t, l.Refuse(admin.AuditEntry{User: "alice", From: "10.0.0.1:1"}, true))
	must(t, l.Summarize())
	all := readAll(t, l, admin.AuditQuery{Refused: true, Limit: 1000})
	if len(all) != 1002 || all[0].Count != flood-1000 || all[1].User != "alice" || len(all[2].Action) > maxText+3 {
		t.Errorf("%d entries, beginning with %+v", len(all), all[:2])
	}
}

func TestEachClassKeepsItsNewestSegments(t *testing.T) {
	all := []segment{{"anonymous-3", 10 << 20}, {"anonymous-2", 10 << 20}, {"change-1", 100 << 20}, {"anonymous-0", 1}}
	if kept, _ := retain(all); fmt.Sprint(kept) != fmt.Sprint([]segment{all[0], all[2]}) {
		t.Errorf("kept %v", kept)
	}
}

// peer lets one log copy from another.
type peer struct{ http.Handler }

func (p peer) RoundTrip(r *http.Request) (*http.Response, error) {
	w := httptest.NewRecorder()
	p.ServeHTTP(w, r)
	return w.Result(), nil
}

// During an upgrade, a node copies from releases that know only one of the paths, and answers them.
func TestCopiesBetweenReleases(t *testing.T) {
	for _, path := range []string{"/internal/audit", "/fabric/access/audit"} {
		now := clock(time.Second)
		released := New(disk.NewMem(), "a", now)
		must(t, released.Record(Change, &admin.AuditEntry{Action: "mount", Outcome: admin.AuditOK}))
		routes := http.NewServeMux()
		routes.Handle(path, released)

		current := New(disk.NewMem(), "b", now)
		must(t, current.Mirror(t.Context(), peer{routes}))
		if copied := readAll(t, current, admin.AuditQuery{}); len(copied) != 1 {
			t.Errorf("%s: copied %d entries, want 1", path, len(copied))
		}
		if !IsMirrorPath(path) {
			t.Errorf("%s is not served", path)
		}
	}
}

// Entries that span many segments reach a third node through a second, and are paged in order.
func TestCopiesOfCopies(t *testing.T) {
	now := clock(5 * time.Hour)
	logs := []*Log{New(disk.NewMem(), "a", now), New(disk.NewMem(), "b", now), New(disk.NewMem(), "c", now)}
	const entries = 30
	for i := range entries {
		e := admin.AuditEntry{Action: fmt.Sprint(i), Outcome: admin.AuditStarted}
		must(t, logs[i%2].Record(Change, &e))
		must(t, logs[1].Mirror(t.Context(), peer{logs[0]}))
		e.Outcome = admin.AuditOK
		must(t, logs[i%2].Record(Change, &e))
	}
	must(t, logs[1].Mirror(t.Context(), peer{logs[0]}))
	must(t, logs[2].Mirror(t.Context(), peer{logs[1]}))
	all := readAll(t, logs[2], admin.AuditQuery{Limit: 4})
	for i, e := range all {
		if e.Action != fmt.Sprint(entries-1-i) || e.Outcome != admin.AuditOK {
			t.Errorf("entry %d is %+v", i, e)
		}
	}
	if recent := readAll(t, logs[2], admin.AuditQuery{Since: all[9].Time}); len(all) != entries || len(recent) != 10 {
		t.Errorf("%d entries, of which %d are recent", len(all), len(recent))
	}
}
