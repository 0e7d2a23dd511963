package consensus

import (
	"bytes"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/spokefs/spokefs/internal/testenv"
)

var quiet = slog.New(slog.DiscardHandler)

func TestEntriesWithin(t *testing.T) {
	entries := []*raft.Log{testEntry(1, 10), testEntry(2, 10), testEntry(3, 10)}
	for limit, want := range map[int]int{1: 1, 19: 1, 20: 2, 30: 3} {
		if got := len(entriesWithin(entries, limit)); got != want {
			t.Errorf("limit %d: %d entries, want %d", limit, got, want)
		}
	}
}

// A few large entries are cut from the log, and a new member catches up through messages that each
// have room for one of them.
func TestLogAndMessagesAreBoundedInBytes(t *testing.T) {
	const limit = 256 << 10
	dir, la, lb := t.TempDir(), listen(t), listen(t)
	voters := []Voter{{ID: "a", Addr: la.Addr().String()}, {ID: "b", Addr: lb.Addr().String()}}
	a := startWith(t, Config{Node: "a", Voters: voters[:1], Segment: 32 << 10, MaxLog: limit, MaxMessage: 1}, dir, la, &tape{})
	defer a.stop()
	awaitLeader(t, a)
	for i := range 100 {
		if _, err := a.log.Propose(t.Context(), bytes.Repeat([]byte{'A' + byte(i%26)}, 10<<10)); err != nil {
			t.Fatal(err)
		}
	}
	for {
		files, err := listSegments(dir)
		if err != nil || len(files) == 0 {
			t.Fatalf("%d segments, %v", len(files), err)
		}
		if _, over := firstToKeep(files, limit); !over && files[0].first > 1 {
			break
		}
		time.Sleep(10 * time.Millisecond)
	}
	b := startWith(t, Config{Node: "b", MaxMessage: 1}, t.TempDir(), lb, &tape{})
	defer b.stop()
	settleMembers(t, voters, a, b)
	for !slices.Equal(a.machine.all(), b.machine.all()) {
		time.Sleep(10 * time.Millisecond)
	}
}

func TestTheLogShrinksOnADiskThatIsLowOnSpace(t *testing.T) {
	testenv.Long(t)
	dir, l := t.TempDir(), listen(t)
	cfg := Config{Node: "a", Voters: []Voter{{ID: "a", Addr: l.Addr().String()}}, Segment: 32 << 10}
	a := startOnDisk(t, cfg, dir, func() bool { return true }, l, &tape{})
	defer a.stop()
	awaitLeader(t, a)
	for range 40 {
		if _, err := a.log.Propose(t.Context(), bytes.Repeat([]byte{'A'}, 10<<10)); err != nil {
			t.Fatal(err)
		}
	}
	for {
		files, err := listSegments(dir)
		if err != nil {
			t.Fatal(err)
		}
		if len(files) <= fewSegments {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
}
