package model

import (
	"slices"

	"github.com/spokefs/spokefs/prefetch"
)

// unread fetches the files that a job has yet to read in this epoch. It goes through them in a scattered order, so that
// what it has fetched is a fair sample, whatever order the job takes.
type unread struct {
	silent
	sweep  int    // the Set.Sweep for which it is going through the files
	step   int    // how many files it has passed
	unit   int32  // the next to offer of the present file
	others []bool // by file: it seems to be another node's; nil until it is needed
}

func (m *unread) Observe(_ View, e *Event) {
	if e.What == Visit && m.leftToOthers(e.File.N) {
		*m = unread{sweep: m.sweep}
	}
}

func (m *unread) leftToOthers(file int32) bool { return int(file) < len(m.others) && m.others[file] }

// shardsOfOthers marks the files that a node leaves out if it takes every Nth, with the largest N that fits what it has read.
func shardsOfOthers(s Set, read func(int32) bool) []bool {
	first, every := slices.IndexFunc(s.Sorted, read), 0
	for i, file := range s.Sorted {
		for gap := i - first; read(file) && gap > 0; { // Euclid's algorithm
			every, gap = gap, every%gap
		}
	}
	others := make([]bool, s.Files)
	for i, file := range s.Sorted {
		others[file] = every > 1 && (i-first)%every != 0
	}
	return others
}

func (m *unread) Propose(v View, urgent bool) Verdict {
	if urgent {
		return Refused
	}
	s := v.Set()
	if s.Sweep != m.sweep {
		*m = unread{sweep: s.Sweep}
	}
	filesLeft := s.Sweep >= 0 && m.step < s.Files
	if s.Loose() || s.Sparse || !filesLeft {
		return Refused
	}
	epochs := s.Epochs
	eager := s.Mode == prefetch.Eager
	if !eager && (!v.ExpectsRest() || v.Ordered()) {
		return Refused
	}
	w := Want{Model: Epoch, Distance: ThisEpoch}
	if epochs.Number == 1 {
		w.Model = FirstEpoch
		if m.others == nil {
			m.others = shardsOfOthers(s, epochs.Read)
		}
	}
	if !s.InEpochs {
		w.Distance = Never
	}
	for ; m.step < s.Files; m.step, m.unit = m.step+1, 0 {
		const prime = 2147483647 // has no factor in common with any number of files
		n := int32((uint64(s.Sweep) + uint64(m.step)*prime) % uint64(s.Files))
		expected := epochs.Residual(n) && !m.leftToOthers(n)
		if expected || eager && !epochs.Read(n) {
			if verdict := offerFile(v, w, v.File(n), &m.unit, View.Kept); verdict != Refused {
				return verdict
			}
		}
	}
	return Refused
}
