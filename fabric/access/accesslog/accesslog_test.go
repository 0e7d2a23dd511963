package accesslog

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestMain(m *testing.M) {
	decodeBatch(encodeBatch(header{}, nil)) // the codecs have channels, which must not belong to one test's simulation
	os.Exit(m.Run())
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is a hub's store, in simulated time.
type world struct {
	*testing.T
	store *Store
}

func simulate(t *testing.T, test func(w *world)) {
	synctest.Test(t, func(t *testing.T) {
		test(&world{t, &Store{Bucket: &mem.Bucket{}, Prefix: "data-1/access/", Namespace: "data"}})
	})
}

func findNothing(map[fabric.Ino]bool) map[fabric.Ino]string { return nil }

// node is a recorder whose link can be cut.
type node struct {
	*Recorder
	disk *disk.Mem
	cut  atomic.Bool
	mute atomic.Bool // batches arrive, but the replies do not
}

func (w *world) start(site string, d *disk.Mem, limit int64) *node {
	n := &node{disk: d}
	var err error
	n.Recorder, err = Start(Deps{Dir: d, Wall: time.Now, Log: slog.New(slog.DiscardHandler), SpoolLimit: limit,
		Send: func(ctx context.Context, batch []byte) error {
			if n.cut.Load() {
				return fabric.Unavailable
			}
			if err := w.store.Put(ctx, site, "n_1", batch, findNothing); err != nil || !n.mute.Load() {
				return err
			}
			return fabric.Unknown
		}})
	must(w.T, err)
	n.Set(true)
	w.Cleanup(func() { n.Close(context.Background()) })
	return n
}

var alice = &fabric.Origin{Protocol: "sftp", User: "alice", UID: 1001, Client: netip.MustParseAddr("::ffff:192.0.2.1")}

// read records reads of the files /first to /first+count-1, with a pause after each.
func (n *node) read(first, count int, pause time.Duration) {
	for i := range count {
		n.Record(fabric.Access{Origin: alice, Portal: "data", Action: fabric.ActionRead, Path: fmt.Sprint("/", first+i)})
		time.Sleep(pause)
	}
}

// export returns the accesses and the gaps, after checking their order.
func (w *world) export(q admin.AccessQuery) (accesses, gaps []admin.AccessEntry) {
	w.Helper()
	time.Sleep(2 * batchEvery)
	var out bytes.Buffer
	must(w.T, Export(w.Context(), []*Store{w.store}, q, time.Now(), &out))
	var previous time.Time
	for line := range bytes.Lines(out.Bytes()) {
		var e admin.AccessEntry
		must(w.T, json.Unmarshal(line, &e))
		if e.Action == fabric.ActionGap {
			gaps = append(gaps, e)
		} else if accesses = append(accesses, e); e.Time.Before(previous) {
			w.Fatalf("%s follows an entry of %v", line, previous)
		} else {
			previous = e.Time
		}
	}
	return accesses, gaps
}

func (w *world) expect(accesses int, reasons ...string) (gaps []admin.AccessEntry) {
	w.Helper()
	all, gaps := w.export(admin.AccessQuery{})
	if len(all) != accesses || !slices.EqualFunc(gaps, reasons, func(e admin.AccessEntry, reason string) bool { return strings.Contains(e.Reason, reason) }) {
		w.Fatalf("got %d accesses and the gaps %+v, want %d and %q", len(all), gaps, accesses, reasons)
	}
	return gaps
}

func (w *world) keys() (keys []string) {
	for o, err := range w.store.Bucket.List(w.Context(), "", "") {
		must(w.T, err)
		keys = append(keys, o.Key)
	}
	return keys
}

func TestACutLinkIsAGapUntilItIsBack(t *testing.T) {
	simulate(t, func(w *world) {
		n := w.start("west", disk.NewMem(), 0)
		n.read(0, 10, time.Second)
		time.Sleep(time.Hour)
		w.expect(10) // an idle node is not a missing one
		n.cut.Store(true)
		n.read(10, 90, time.Minute)
		w.expect(10, "cut off")
		n.Close(w.Context()) // a restart while it is cut off
		n = w.start("west", n.disk, 0)
		n.mute.Store(true)
		n.read(100, 10, time.Second)
		n.mute.Store(false)
		w.expect(110)
		n.Set(false)
		time.Sleep(time.Hour)
		w.expect(110) // nor is one that no longer audits
	})
}

func TestAFullSpoolCountsWhatItLoses(t *testing.T) {
	simulate(t, func(w *world) {
		n := w.start("west", disk.NewMem(), 2000)
		n.cut.Store(true)
		n.read(0, 100, time.Minute)
		n.cut.Store(false)
		accesses, gaps := w.export(admin.AccessQuery{})
		// A batch that holds only a gap may still fit where one with an access did not, so there can be several gaps.
		var lost int64
		for _, gap := range gaps {
			lost += gap.Lost
		}
		if lost == 0 || len(accesses) == 0 || len(accesses)+int(lost) != 100 || gaps[len(gaps)-1].Until.Sub(gaps[0].Time) < time.Hour {
			t.Fatalf("got %d accesses and %+v", len(accesses), gaps)
		}
	})
}

func TestAPowerLossIsAGap(t *testing.T) {
	simulate(t, func(w *world) {
		n := w.start("west", disk.NewMem(), 0)
		n.cut.Store(true)
		n.read(0, 10, 2*tickEvery)
		n.read(10, 1, 0)
		lostAt := time.Now()
		left := n.disk.Crash(rand.New(rand.NewPCG(1, 1)), 0)
		time.Sleep(time.Minute)
		w.start("west", left, 0)
		accesses, gaps := w.export(admin.AccessQuery{})
		if len(accesses) < 10 || len(gaps) != 1 || gaps[0].Time.After(lostAt.Add(time.Millisecond)) || gaps[0].Until.Before(lostAt) {
			t.Fatalf("got %d accesses and %+v", len(accesses), gaps)
		}
	})
}

func TestMissingAndDamagedBatchesAreGaps(t *testing.T) {
	simulate(t, func(w *world) {
		w.start("west", disk.NewMem(), 0).read(0, 10, time.Minute+tickEvery/2)
		keys := w.keys()
		must(t, w.store.Bucket.Delete(w.Context(), keys[3]))
		must(t, w.store.Bucket.Delete(w.Context(), keys[6]))
		must(t, w.store.Bucket.Put(w.Context(), keys[6], []byte("noise")))
		w.expect(8, "1 of the node's batches did not arrive", "damaged")
		if _, gaps := w.export(admin.AccessQuery{User: "nobody"}); len(gaps) != 2 {
			t.Errorf("a filter hides gaps: %+v", gaps)
		}
	})
}

func TestPagesAndExportAgree(t *testing.T) {
	simulate(t, func(w *world) {
		east, west := w.start("east", disk.NewMem(), 0), w.start("west", disk.NewMem(), 0)
		for i := range 600 {
			east.read(i, 1, 0) // the same time at both
			west.read(i, 1, 700*time.Millisecond)
		}
		all, _ := w.export(admin.AccessQuery{})
		var paged []string
		for q, more := (admin.AccessQuery{Limit: 77}), true; more; {
			page, err := Search(w.Context(), []*Store{w.store}, q, time.Now())
			must(t, err)
			for _, e := range page.Entries {
				paged, q.Until = append(paged, e.Site+e.Path), e.Time
			}
			more = page.More
		}
		if slices.Sort(paged); len(all) != 1200 || len(paged) != 1200 || len(slices.Compact(paged)) != 1200 {
			t.Errorf("exported %d, and paged through %d", len(all), len(paged))
		}
		if keys := w.keys(); len(keys) > 2*(burst+45) {
			t.Errorf("7 minutes at two nodes made %d objects", len(keys))
		}
		for want, q := range map[int]admin.AccessQuery{
			600: {Site: "east"}, 2: {Path: "1/"}, 1200: {User: "1001", Protocol: "sftp"}, 0: {Refused: true},
			20: {Since: all[100].Time, Until: all[120].Time},
		} {
			if got, gaps := w.export(q); len(got) != want || len(gaps) > 0 {
				t.Errorf("%+v selects %d and %v, want %d", q, len(got), gaps, want)
			}
		}
	})
}

func TestRepeatsAndFloods(t *testing.T) {
	simulate(t, func(w *world) {
		n := w.start("west", disk.NewMem(), 0)
		for range 100 {
			n.read(0, 1, time.Second)
			n.Record(fabric.Access{Origin: alice, Action: fabric.ActionDelete, Path: "/0"})
		}
		w.expect(2 + 100)
		for i := range maxFlood + 5 {
			n.Record(fabric.Access{Origin: &fabric.Origin{Protocol: "s3"}, Action: fabric.ActionRead, Path: fmt.Sprint("/", i), Refused: "denied"})
		}
		n.read(1, 1, 0)
		if gaps := w.expect(102+maxFlood+1, "unknown callers"); gaps[0].Lost != 5 {
			t.Errorf("got %+v", gaps)
		}
	})
}

func TestOldBatchesExpire(t *testing.T) {
	simulate(t, func(w *world) {
		w.start("west", disk.NewMem(), 0).read(0, 10, time.Hour)
		must(t, w.store.Expire(w.Context(), time.Now().Add(-210*time.Minute)))
		w.expect(3)
	})
}

func TestTheHubCompletesPathsAndDistrustsTheNode(t *testing.T) {
	simulate(t, func(w *world) {
		now := time.Now()
		line := func(at time.Time, rest string) string {
			return fmt.Sprintf(`{"time":%q,%s}`+"\n", at.Format(time.RFC3339), rest)
		}
		lines := line(now, `"site":"other","action":"rename","path":"#7/a","to":"#8/b"`) + line(now.Add(-time.Hour), `"action":"read","path":"/backdated"`)
		find := func(map[fabric.Ino]bool) map[fabric.Ino]string { return map[fabric.Ino]string{7: "/caf\xe9"} }
		must(t, w.store.Put(w.Context(), "west", "n1", encodeBatch(header{From: now, Until: now, Last: true}, []byte(lines)), find))
		got, gaps := w.export(admin.AccessQuery{})
		if len(got) != 1 || string(got[0].RawPath) != "/caf\xe9/a" || got[0].To != "#8/b" || got[0].Site != "west" || len(gaps) != 1 {
			t.Errorf("got %+v and %+v", got, gaps)
		}
		for _, bad := range [][]byte{nil, []byte("noise"), encodeBatch(header{From: now, Until: now.Add(time.Hour)}, nil), encodeBatch(header{From: now, Until: now}, make([]byte, maxBatch))} {
			if err := w.store.Put(w.Context(), "west", "n1", bad, find); fabric.CodeOf(err) != fabric.Invalid {
				t.Errorf("a bad batch of %d bytes: %v", len(bad), err)
			}
		}
	})
}

func TestGolden(t *testing.T) {
	const file = "testdata/batch-v1.golden"
	at := time.Date(2026, 3, 1, 12, 0, 0, 5e8, time.UTC)
	var made []byte
	b := newBuilder(0xabc, func(batch []byte, _ bool) bool { made = batch; return true })
	b.add(&event{fabric.Access{Origin: alice, Portal: "data", Action: fabric.ActionRename, Path: "/a", To: "/\xff", Refused: "denied"}, at})
	b.add(&event{fabric.Access{Origin: alice, Portal: "data", Action: fabric.ActionWrite, Path: "/b", Ino: 9, Uncertain: true}, at.Add(time.Second)})
	b.lose(3, at, "a reason")
	b.close(at.Add(2*time.Second), true)
	want, wantLines, err := decodeBatch(golden.File(t, file, made))
	must(t, err)
	wantLines = bytes.ReplaceAll(wantLines, []byte(`\ufffd`), []byte("\ufffd"))                            // Go 1.27 writes this character without an escape
	if got, lines, err := decodeBatch(made); err != nil || got != want || !bytes.Equal(lines, wantLines) { // compressors may differ
		t.Errorf("the format has changed: %+v\n%s", got, lines)
	}
	s := &Store{Prefix: "p/"}
	if key := s.keyOf(want, "west", "n1"); key != "p/20260301/120000.500_1001_0000000000000abc_0_last_west_n1" {
		t.Errorf("the key has changed: %s", key)
	}
}
