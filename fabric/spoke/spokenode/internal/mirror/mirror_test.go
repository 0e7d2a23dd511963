package mirror

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// world is a writer, a receiver, and a hub that is slow and loses answers.
type world struct {
	t        *testing.T
	journal  *journal.Journal
	dir      disk.Dir // the writer's
	kept     disk.Dir
	receiver *Receiver

	mu      sync.Mutex // guards the fields below
	random  *rand.Rand
	serial  uint64
	current bool
	conn    net.Conn
	stopped bool // the writer has called Fatal
	// What the hub and the network do apart from chance:
	revoked, receiverAway, dialHangs bool
}

func (w *world) breakStream() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.conn != nil {
		w.conn.Close()
	}
}

func (w *world) set(flag *bool, on bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	*flag = on
}

func (w *world) is(flag *bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return *flag
}

func (w *world) permit(context.Context, string) error {
	if w.is(&w.revoked) {
		return fabric.Precondition
	}
	return nil
}

func (w *world) roll(n int) int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.random.IntN(n)
}

func (w *world) record(ctx context.Context, serial uint64, receiver string) error {
	applied := make(chan struct{})
	time.AfterFunc(time.Duration(w.roll(300))*time.Millisecond, func() { // even if the caller has given up
		w.mu.Lock()
		defer w.mu.Unlock()
		if serial > w.serial {
			w.serial, w.current = serial, receiver != ""
		}
		close(applied)
	})
	if w.roll(5) == 0 {
		return fabric.Unavailable
	}
	select {
	case <-applied:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (w *world) source(serial uint64) Source {
	return Source{Version: version, Node: "writer", Namespace: "main", Serial: serial}
}

func (w *world) startSender() *Sender {
	s, err := StartSender(SenderDeps{
		Journal: w.journal, Dir: w.dir, Record: w.record, Permit: w.permit, Replace: true, Log: slog.New(slog.DiscardHandler),
		Source:    func() (Source, bool) { return w.source(0), true },
		Fatal:     func(error) { w.set(&w.stopped, true) },
		Receivers: func() []string { return []string{"receiver"} },
		Dial: func(ctx context.Context, _ string) (net.Conn, error) {
			if w.is(&w.receiverAway) {
				return nil, fabric.Unavailable
			}
			if w.is(&w.dialHangs) {
				<-ctx.Done()
				return nil, ctx.Err()
			}
			near, far := net.Pipe()
			go func() { w.receiver.Serve(ctx, "writer", far); far.Close() }()
			w.mu.Lock()
			defer w.mu.Unlock()
			w.conn = far
			return near, nil
		},
	})
	must(w.t, err)
	return s
}

// publish is the hub's answer to a receiver while the writer is alive.
func (w *world) publish(_ context.Context, s Source, _ disk.Dir) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.current && w.serial == s.Serial {
		return fabric.Locked
	}
	return fabric.NotExist
}

// copied returns the data of the records in the copy that the hub takes for current, by number. ok is false if there is none.
func (w *world) copied() (records map[uint64][]byte, ok bool) {
	synctest.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	name := w.source(w.serial).dirName()
	if _, err := w.kept.Stat(name); err != nil || !w.current {
		return nil, false
	}
	dir, err := w.kept.Dir(name)
	must(w.t, err)
	dir, err = dir.Dir(journalDir)
	must(w.t, err)
	entries, err := dir.List()
	must(w.t, err)
	clone := disk.NewMem()
	for _, e := range entries {
		data, err := disk.ReadFile(dir, e.Name)
		must(w.t, errors.Join(err, disk.WriteFile(clone, e.Name, data)))
	}
	j, err := journal.Open(journal.Config{}, clone, "main")
	must(w.t, err)
	defer j.Close()
	records = map[uint64][]byte{}
	must(w.t, j.Replay(func(r journal.Record, p journal.Place) error {
		records[r.Seq] = make([]byte, r.Len)
		return j.ReadAt(p, records[r.Seq], 0)
	}))
	return records, true
}

// Records are written, synced and published while streams break and the writer restarts. Whenever the hub takes a copy
// for current, that has every unpublished record that Sync has returned for.
func TestSimCopy(t *testing.T) {
	seeds, _ := strconv.Atoi(os.Getenv("SPOKEFS_SEEDS"))
	first, err := strconv.ParseUint(os.Getenv("SPOKEFS_SEED"), 10, 64)
	if err == nil {
		seeds = 1
	}
	confirmed := 0
	for i := range uint64(cmp.Or(seeds, 10)) {
		synctest.Test(t, func(t *testing.T) { confirmed += simulate(t, first+i) })
	}
	if confirmed == 0 {
		t.Error("Sync never found a copy")
	}
}

// newWorld starts the receiver, which the caller must close.
func newWorld(t *testing.T, seed uint64) *world {
	w := &world{t: t, dir: disk.NewMem(), kept: disk.NewMem(), random: rand.New(rand.NewPCG(seed, 0))}
	var err error
	w.journal, err = journal.Open(journal.Config{Segment: 2000}, disk.NewMem(), "main")
	must(t, err)
	w.receiver, err = StartReceiver(ReceiverDeps{Dir: w.kept, Limit: 1 << 30, Accepts: func(Source) bool { return true }, Publish: w.publish, Log: slog.New(slog.DiscardHandler)})
	must(t, err)
	return w
}

func simulate(t *testing.T, seed uint64) (confirmed int) {
	w := newWorld(t, seed)
	defer w.receiver.Close()
	sender := w.startSender()
	defer func() {
		sender.Close(t.Context())
		time.Sleep(time.Minute) // lets the last timers run
	}()
	type written struct {
		place journal.Place
		seq   uint64
		data  []byte
	}
	var live []written
	var synced uint64
	for range 200 {
		switch step := w.roll(40); {
		case step == 0:
			sender.Close(t.Context())
			sender = w.startSender()
		case step == 1:
			w.breakStream()
		case step < 8:
			time.Sleep(time.Duration(w.roll(1500)) * time.Millisecond)
		case step < 12:
			for range w.roll(len(live) + 1) {
				w.journal.Done(live[0].place)
				live = live[1:]
			}
		case step < 15 && len(live) > 0: // all but the oldest
			for _, r := range live[1:] {
				w.journal.Done(r.place)
			}
			live = live[:1]
			must(t, w.journal.Compact())
		case step < 23 && len(live) > 0:
			copied, err := sender.Sync(t.Context())
			must(t, err)
			if synced = live[len(live)-1].seq; copied {
				if _, ok := w.copied(); !ok {
					t.Fatalf("seed %d: Sync reports a copy that the hub or the receiver does not have", seed)
				}
				confirmed++
			}
		default:
			data := bytes.Repeat(fmt.Append(nil, w.roll(1000)), 1+w.roll(200))
			place, seq, err := w.journal.Append(journal.Record{Type: journal.Write, Ino: 2, Len: int64(len(data))}, data)
			must(t, err)
			live = append(live, written{place, seq, data})
		}
		records, current := w.copied()
		for _, r := range live {
			if current && r.seq <= synced && !bytes.Equal(records[r.seq], r.data) {
				t.Fatalf("seed %d: the current copy lacks record %d", seed, r.seq)
			}
		}
	}
	return confirmed
}

// A writer has a synced record in a copy. Whatever happens next, Sync returns, and the copy lasts as long as it may.
func TestACopyLastsAsLongAsItMay(t *testing.T) {
	type writer struct {
		*world
		sender *Sender
	}
	sync := func(w *writer) bool {
		ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
		defer cancel()
		_, _, err := w.journal.Append(journal.Record{Type: journal.Truncate, Ino: 2}, nil)
		must(w.t, err)
		copied, err := w.sender.Sync(ctx)
		must(w.t, err)
		return copied
	}
	restart := func(w *writer) {
		w.sender.Close(w.t.Context())
		w.sender = w.startSender()
	}
	// expect lets some time pass, and checks all along whether the hub has a current copy with the first record.
	expect := func(w *writer, want bool) {
		for range 300 {
			time.Sleep(100 * time.Millisecond)
			if records, _ := w.copied(); (records[1] != nil) != want {
				w.t.Fatalf("the copy has %d records", len(records))
			}
		}
	}
	lose := func(w *writer, how *bool) {
		w.set(how, true)
		w.breakStream()
		began := time.Now()
		if sync(w) || time.Since(began) > returnTime+5*retryEvery { // the hub loses some answers
			w.t.Errorf("Sync took %v, or reports a copy", time.Since(began))
		}
		expect(w, false)
	}
	for name, then := range map[string]func(w *writer){
		"the writer restarts": func(w *writer) {
			w.set(&w.receiverAway, true)
			restart(w)
			expect(w, true)
			w.set(&w.receiverAway, false)
			if !sync(w) {
				w.t.Error("Sync has not waited for the new copy")
			}
			expect(w, true)
		},
		"the writer restarts, and finds no receiver": func(w *writer) {
			w.set(&w.receiverAway, true)
			restart(w)
			sync(w)
			expect(w, false)
		},
		"the receiver restarts": func(w *writer) {
			w.set(&w.receiverAway, true)
			w.breakStream()
			expect(w, true)
			w.set(&w.receiverAway, false)
			expect(w, true)
			if !sync(w) {
				w.t.Error("there is no new copy")
			}
		},
		"the receiver is lost":    func(w *writer) { lose(w, &w.receiverAway) },
		"the next receiver hangs": func(w *writer) { lose(w, &w.dialHangs) },
		"the receiver is revoked": func(w *writer) {
			w.set(&w.revoked, true)
			time.Sleep(30 * time.Second)
			sync(w)
			expect(w, false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := &writer{world: newWorld(t, 1)}
				defer w.receiver.Close()
				w.sender = w.startSender()
				defer func() {
					w.sender.Close(t.Context())
					time.Sleep(time.Minute) // lets the last timers run
				}()
				time.Sleep(time.Minute)
				if !sync(w) {
					t.Fatal("there is no copy to begin with")
				}
				then(w)
			})
		})
	}
}

// One record stays unpublished while many later ones come and go.
func TestRotationBehindASlowUploadKeepsTheCopySmall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const files, size = 200, 1500
		w := newWorld(t, 1)
		defer w.receiver.Close()
		sender := w.startSender()
		defer time.Sleep(time.Minute) // lets the last timers run
		defer sender.Close(t.Context())
		time.Sleep(time.Minute)
		for ino := range fabric.Ino(files) {
			place, seq, err := w.journal.Append(journal.Record{Type: journal.Write, Ino: 2 + ino, Len: size}, make([]byte, size))
			must(t, err)
			if ino > 0 {
				w.journal.Append(journal.Record{Type: journal.Published, Ino: 2 + ino, Seq: seq}, nil)
				w.journal.Done(place)
			}
			copied, err := sender.Sync(t.Context())
			must(t, errors.Join(err, w.journal.Compact()))
			if records, _ := w.copied(); !copied || len(records) != 1 || len(records[1]) != size {
				t.Fatalf("after %d files the copy has %d records; it is current: %v", ino, len(records), copied)
			}
		}
		if kept := w.receiver.bytes.Load(); kept > files*size/5 {
			t.Errorf("the copy has %d bytes of the %d that were written", kept, files*size)
		}
	})
}

// A copy that an earlier release has left is found and published.
func TestGoldenSource(t *testing.T) {
	text, err := os.ReadFile("testdata/source-v1.golden")
	must(t, err)
	want := Source{Version: 1, Node: "n1a2b3c4d", Serial: 6, Namespace: "main", ID: 7, History: 9}
	if now, _ := json.Marshal(want); !bytes.Equal(now, bytes.TrimSpace(text)) {
		t.Errorf("the encoding has changed: %s", now)
	}
	kept, published := disk.NewMem(), make(chan Source, 1)
	dir, err := kept.Dir(want.dirName())
	must(t, errors.Join(err, disk.WriteFile(dir, sourceFile, text)))
	k, err := StartReceiver(ReceiverDeps{Dir: kept, Log: slog.New(slog.DiscardHandler), Publish: func(_ context.Context, s Source, _ disk.Dir) error {
		published <- s
		return nil
	}})
	must(t, err)
	defer k.Close()
	if got := <-published; got != want {
		t.Errorf("got %+v", got)
	}
}
