package markers

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// hub is the markers that a hub has for one node.
type hub map[fabric.Ino]bool

func (h hub) apply(op namespace.Op) {
	switch op := op.(type) {
	case *namespace.MarkDirty:
		for _, ino := range op.Inos {
			h[ino] = true
		}
	case *namespace.MarkClean:
		for _, ino := range op.Inos {
			delete(h, ino)
		}
	case *namespace.KeepMarks:
		maps.DeleteFunc(h, func(ino fabric.Ino, _ bool) bool {
			_, kept := slices.BinarySearch(op.Keep, ino)
			return op.First <= ino && ino <= op.Last && !kept
		})
	}
}

func (h hub) exchange(table *Table, ss *Session) {
	for _, op := range table.Requests(ss) {
		h.apply(op)
		table.ApplyResult(ss, op, fabric.OK)
	}
}

func TestTheTableHasEveryMarkerAndTrustsOnlyConfirmedOnes(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		table, ss, atHub := New(100), &Session{}, hub{}
		for step := range 200 {
			ino := fabric.Ino(r.IntN(5))
			switch action := r.IntN(10); {
			case action < 3 && table.State(ss, ino) == Unknown:
				table.Request(ss, ino, time.Duration(r.IntN(2)), 0)
			case action < 6 && table.MayHave(ino) && !table.IsChanging(ss, ino):
				table.Clear(ss, ino)
			case action < 9:
				atHub.exchange(table, ss)
			default: // the session is lost with a reply, and an operator clears a marker
				for _, op := range table.Requests(ss) {
					atHub.apply(op)
				}
				ss = &Session{}
				delete(atHub, ino)
			}
			for ino := range fabric.Ino(5) {
				forgotten := atHub[ino] && !table.MayHave(ino)
				imagined := !atHub[ino] && table.State(ss, ino) == Logged
				if forgotten || imagined {
					t.Fatalf("seed %d, step %d: marker %d is forgotten: %v, or imagined: %v", seed, step, ino, forgotten, imagined)
				}
			}
		}
	}
}

func TestASweepClearsWhatARestoreHasBroughtBack(t *testing.T) {
	table, ss, atHub := New(3*perOp), &Session{History: 2}, hub{}
	for ino := range fabric.Ino(3 * perOp) {
		atHub[ino] = true
		if ino%2 == 0 {
			table.Inherit(ss, ino)
		}
	}
	table.BeginSweep(ss.History)
	exchanges := 0
	for ; table.IsSweeping(); exchanges++ {
		atHub.exchange(table, ss)
	}
	if exchanges != 2 || !slices.Equal(slices.Sorted(maps.Keys(atHub)), slices.Sorted(table.Inodes())) {
		t.Errorf("after %d exchanges the hub has %d markers, want the node's %d after 2", exchanges, len(atHub), table.Len())
	}
}
