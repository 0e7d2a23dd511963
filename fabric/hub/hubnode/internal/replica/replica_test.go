package replica

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/consensus"
	"github.com/spokefs/spokefs/internal/golden"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/mem"
)

var noon = time.Date(2026, 12, 1, 12, 0, 0, 0, time.UTC)

func TestSegmentFormat(t *testing.T) {
	seg := segment{indexes: []uint64{300, 301}, commands: [][]byte{[]byte("first\n"), []byte(SealCommand)}}
	seg.Header = Header{
		Number: 9, AsOf: noon, Origin: Base{"a", 1}, Base: Base{"b", 7}, LeftOut: "why", Needs: 298, Reaches: 301,
		Last: consensus.EntryID{Index: 302, Appended: noon.UnixNano()}, Swept: noon, Leader: Leader{4, 10, time.Minute, "w:1", time.Second},
	}
	seg.Ahead = consensus.EntryID{Index: 303, Appended: noon.UnixNano()}
	p := seg.encode()
	golden.Format(t, "testdata/segment-v1.golden", p)
	if back, err := decodeSegment(p); err != nil || !reflect.DeepEqual(back, seg) {
		t.Errorf("read back %+v, %v", back, err)
	}
	for i := range p {
		flipped := slices.Clone(p)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, p[:i]} {
			if _, err := decodeSegment(damaged); !errors.Is(err, storage.ErrCorrupt) {
				t.Errorf("damage at %d: %v", i, err)
			}
		}
	}
}

func TestOnlyTheLastReportsStay(t *testing.T) {
	r := Replica{Plain: &mem.Bucket{}}
	report := Report{Version: 1, At: noon, Error: "why", Groups: []GroupReport{{AsOf: noon, Sealed: true, Sources: []string{"b"}}, {Namespace: "eu", LeftOut: "why"}}}
	report.Warnings = []string{"what"}
	var w Reporter
	for range 4 {
		report.At = report.At.Add(time.Second)
		must(t, w.Write(t.Context(), r, report))
	}
	keys, _ := keysOf(t.Context(), r.Plain, "")
	if back, err := r.ReadReport(t.Context(), noon); err != nil || !reflect.DeepEqual(back, report) || len(keys) != 2 {
		t.Fatalf("read back %+v, %v, from %v", back, err, keys)
	}
	p, _ := readObject(t.Context(), r.Plain, keys[1], maxReport)
	golden.Format(t, "testdata/report-v1.golden", append([]byte(keys[1]+"\n"), p...))
}

// calmSim has three packs, and no faults.
func calmSim(t *testing.T) *sim {
	s := newSim(t, 0)
	s.far.reliable = true
	s.during = func() {}
	for range 3 {
		s.write()
	}
	return s
}

func (s *sim) must(call ...func(*Shipper, context.Context) error) {
	s.t.Helper()
	for i, c := range call {
		if !s.attempt(c) {
			s.t.Fatalf("call %d has failed", i)
		}
	}
}

func TestAFirstCopyResumes(t *testing.T) {
	s := calmSim(t)
	keys := packsOf(s.machine)
	for _, key := range keys[:2] {
		must(t, s.far.Put(t.Context(), key, []byte(key)))
	}
	s.must((*Shipper).Ship)
	if got := s.shipper.Copier.Copied(); got != int64(len(keys[2])) {
		t.Errorf("copied %d bytes for one missing pack", got)
	}
}

func TestASweepRepairsTheReplicaAndSpreadsNoLoss(t *testing.T) {
	s := calmSim(t)
	s.must((*Shipper).Ship)
	keys := packsOf(s.machine)
	must(t, errors.Join(s.bucket.Delete(t.Context(), keys[0]), s.far.Bucket.Delete(t.Context(), keys[1])))
	s.must((*Shipper).Sweep)
	if got, _ := keysOf(t.Context(), s.far, "ns/"); !slices.Equal(got, keys) {
		t.Errorf("the replica has %v of %v", got, keys)
	}
}

func TestAReplacedHubDeletesNothing(t *testing.T) {
	s := calmSim(t)
	s.must((*Shipper).Ship, (*Shipper).SaveBase)
	must(t, s.replica().Next().Claim(t.Context(), "one"))
	if err := s.replica().Next().Claim(t.Context(), "other"); !errors.Is(err, storage.ErrExist) {
		t.Errorf("a second claim: %v", err)
	}
	must(t, s.far.Put(t.Context(), "ns/of-the-new-hub", []byte("x")))
	before, _ := keysOf(t.Context(), s.far, "")
	none := func(context.Context) ([]string, error) { return nil, nil }
	for i, err := range []error{
		s.shipper.Sweep(t.Context()), s.shipper.SaveBase(t.Context()), s.shipper.DropRemoved(t.Context(), none),
		s.newShipper().LeaveOut(t.Context(), "barred"),
	} {
		if !errors.Is(err, ErrReplaced) {
			t.Errorf("call %d: %v", i, err)
		}
	}
	for _, key := range before {
		if there, _ := exists(t.Context(), s.far, key); !there {
			t.Errorf("%s was deleted", key)
		}
	}
}

func TestAnEmptiedReplicaIsFilledAgain(t *testing.T) {
	s := calmSim(t)
	s.must((*Shipper).Ship, (*Shipper).SaveBase, (*Shipper).SaveBase)
	s.check(s.standby)
	s.far.Bucket = &mem.Bucket{}
	s.usable = false
	if s.write(); s.attempt((*Shipper).CheckBase) {
		t.Fatal("the shipper has not noticed")
	}
	s.must((*Shipper).Ship)
	if s.check(s.standby); s.standby.State().Hash() != s.machine.Hash() {
		t.Error("the standby has not caught up")
	}
}

func TestAnOlderStandbyAppliesNothing(t *testing.T) {
	s := calmSim(t)
	s.must((*Shipper).Ship)
	s.standby.Speaks.Max = fabric.Spoken().Min - 1
	if err := s.standby.CatchUp(t.Context()); !errors.Is(err, fabric.Unsupported) || s.standby.State() != nil {
		t.Errorf("got %v", err)
	}
}

func TestADamagedStreamIsUsableUpToTheGapAndIsRepaired(t *testing.T) {
	for name, c := range map[string]struct {
		segment uint64 // 1 names the base, and each of the next three adds a pack
		cut     bool   // or else deleted
		packs   int
	}{"lost": {3, false, 4}, "cut": {3, true, 4}, "newest cut": {4, true, 5}, "first lost": {2, false, 3}} {
		t.Run(name, func(t *testing.T) {
			ctx, s := t.Context(), calmSim(t)
			s.far.changed = func() {}
			for range 3 {
				s.must((*Shipper).CheckBase)
				s.write()
				s.must((*Shipper).Ship)
			}
			b := s.shipper.stream().bucket
			must(t, b.Delete(ctx, segmentKey(c.segment)))
			if c.cut {
				must(t, b.Put(ctx, segmentKey(c.segment), []byte("{")))
			}
			var damage *Damage
			for _, restart := range []bool{false, false, true} {
				if restart {
					must(t, s.standby.Close())
				}
				if err := s.standby.CatchUp(ctx); !errors.As(err, &damage) {
					t.Fatalf("got %v", err)
				}
				if m := s.standby.State(); !s.states[m.Hash()] || len(packsOf(m)) != c.packs || s.standby.At().AsOf.IsZero() {
					t.Fatalf("the standby has %v at %+v", packsOf(m), s.standby.At())
				}
			}
			if c.cut {
				must(t, s.shipper.ReplaceBase(ctx, damage.Base))
			} else { // the hub needs no report for that
				must(t, s.shipper.Tidy(ctx, time.Hour))
			}
			if s.check(s.standby); s.standby.State().Hash() != s.machine.Hash() {
				t.Error("the standby has not caught up")
			}
		})
	}
}

func TestALostSegmentWithoutCommandsCostsNothing(t *testing.T) {
	s := calmSim(t)
	s.must((*Shipper).Sweep)
	empty := s.shipper.head.Load().Number
	s.write()
	s.must((*Shipper).Ship)
	must(t, s.shipper.stream().bucket.Delete(t.Context(), segmentKey(empty)))
	if s.check(s.standby); s.standby.State().Hash() != s.machine.Hash() {
		t.Error("the standby has not caught up")
	}
}

func TestADamagedBaseIsNotReused(t *testing.T) {
	ctx, s := t.Context(), calmSim(t)
	s.far.changed = func() {}
	s.must((*Shipper).Ship)
	b := s.shipper.stream().bucket
	base, err := backup.Read(ctx, b, s.shipper.head.Load().Base.Name)
	must(t, err)
	for _, f := range base.Files {
		if f.Size > 0 {
			must(t, errors.Join(b.Delete(ctx, f.Key), b.Put(ctx, f.Key, make([]byte, f.Size))))
		}
	}
	var damage *Damage
	if err := s.standby.CatchUp(ctx); !errors.As(err, &damage) || s.standby.State() != nil {
		t.Fatalf("got %v", err)
	}
	must(t, s.shipper.ReplaceBase(ctx, damage.Base))
	if s.check(s.standby); s.standby.State().Hash() != s.machine.Hash() {
		t.Error("the standby has not caught up")
	}
}
