package model

import (
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/extent"
	"github.com/spokefs/spokefs/prefetch/internal/rest"
)

const (
	// maxSetBets bounds the data sets whose waits are counted.
	maxSetBets = 64
	// maxBegun bounds the files of which a part has been offered.
	maxBegun = 256
	// maxSetFiles bounds the files of a data set that is fetched whole, since the spoke keeps the smallest in memory.
	maxSetFiles = 1 << 18
	// A data set of samples has more than smallSet bytes, and a mean size above maxModule. The modules of a Python environment
	// can pass for a data set too, but their mean size is about 20 KB.
	smallSet, maxModule = 32 << 20, 32 << 10
	// maxAbsence is how long after the last read the bets go on. Their reader may have ended.
	maxAbsence = time.Second
	// budgetParts bounds a bet to one of so many parts of what is left of the daily budget.
	budgetParts = 100
)

// betting fetches the rest of a file, a directory, a tree or a data set in which a reader keeps waiting. Package rest has the
// rule. A data set counts by itself because its directories may be too large for a listing.
type betting struct {
	silent
	ledger rest.Ledger
	cursor map[fabric.Ino]int32 // the next unit of each file that has been begun
	sets   map[int]*setBet      // by Set.ID
	read   fabric.Instant       // the last time that a client has read anything
}

// setBet is the waits in one data set, and how far it has been fetched.
type setBet struct {
	waits      rest.Tally
	sweep      int   // the Set.Sweep for which it is going through the files
	file, unit int32 // the next to offer
}

func newBetting() Model { return &betting{cursor: map[fabric.Ino]int32{}, sets: map[int]*setBet{}} }

// termsFor returns the terms of a bet that may take one of so many parts of the cache.
func termsFor(v View, parts int64) rest.Terms {
	l := v.Limits()
	return rest.Terms{Rate: l.Rate, Room: min(l.Space/parts, l.LeftToday/budgetParts)}
}

// termsOf lets a bet take a quarter of the cache. More would displace too much of what other models hold in a small one.
func termsOf(v View) rest.Terms { return termsFor(v, 4) }

func (m *betting) Observe(v View, e *Event) {
	switch e.What {
	case Arriving, Visit, Read:
		m.read = e.At
	case Waited:
		m.read = e.At
		if counts(e) && applies(v) && !v.Ordered() {
			m.waited(v, e)
		}
	case Listed:
		m.ledger.Listed(e.Ino, e.Entries, e.Complete)
	case Step:
		m.review(v)
	case Tick:
		m.ledger.Expire(v.Now())
		if len(m.cursor) > maxBegun { // of bets that were given up
			clear(m.cursor)
		}
	}
}

// counts reports whether a wait is for a miss that more bytes of its place would have prevented.
func counts(e *Event) bool {
	if e.Hit != prefetch.Miss || e.Mode != prefetch.Balanced && e.Mode != prefetch.Eager {
		return false
	}
	if e.Size <= extent.WholeFile {
		return !e.Claim.Table // its index tells which of its bytes are not needed
	}
	isStreamed := e.Run >= e.Off+e.Len // and so it is being fetched already
	return rest.IsCode(&e.Access) && !isStreamed
}

// concernsOneFile reports whether a wait says nothing about other files. A node often loads only a few shards of many.
func concernsOneFile(e *Event) bool {
	longRun := e.Run > extent.WholeFile
	return e.Size > extent.WholeFile && (longRun || e.Claim.Indexed)
}

// applies reports whether the rule applies to a data set. One that does not fit needs all of its share for what it reads.
func applies(v View) bool {
	s := v.Set()
	worthWhole := !hasSampleFiles(s) || readsMost(s)
	fetchedWhole := s.Fits && !s.Records && worthWhole
	mayBet := s.speculates() && !s.Strided
	return mayBet && (s.Loose() || fetchedWhole)
}

// hasSampleFiles reports whether a data set has a small file for each sample. Whoever reads a little of it waits just as often
// as whoever reads it all, so waits alone say nothing about the rest.
func hasSampleFiles(s Set) bool { return !s.LargeFiles && s.MeanSize > maxModule && s.Bytes > smallSet }

// readsMost reports whether a job has read two fifths of its files, and mostly still reads new ones.
func readsMost(s Set) bool { return 5*s.FilesRead >= 2*s.Files && 2*s.FilesRead >= int(s.Visits) }

func (m *betting) waited(v View, e *Event) {
	// What takes longer than a fetch or two has waited for bandwidth, of which a bet leaves even less.
	w := rest.Wait{End: v.Now(), Took: min(e.Waited, 2*v.Limits().Latency), Data: !rest.IsCode(&e.Access)}
	if concernsOneFile(e) {
		m.ledger.WaitedInFile(&e.Access, w, termsOf(v))
		return
	}
	earlier := m.ledger.WaitsBeside(&e.Access) // from before the data set was found
	w = m.ledger.Waited(&e.Access, w, termsOf(v))
	s := v.Set()
	if s.Loose() || s.Files > maxSetFiles {
		return
	}
	if m.sets[s.ID] == nil {
		if len(m.sets) >= maxSetBets {
			clear(m.sets)
		}
		m.sets[s.ID] = &setBet{waits: earlier, sweep: s.Sweep}
	}
	w.Data = w.Data && !hasSampleFiles(s) // the reader of those has shown more than misses can
	m.sets[s.ID].waits.Add(w)
}

func (m *betting) review(v View) {
	m.ledger.Review(v.Now(), termsOf(v))
	for dir, ok := m.ledger.NextListing(); ok; dir, ok = m.ledger.NextListing() {
		v.List(dir)
	}
}

func (m *betting) Propose(v View, urgent bool) Verdict {
	switch {
	case urgent || v.Now().Sub(m.read) > maxAbsence:
		return Refused
	case v.Set().Loose():
		return m.proposePlaces(v)
	}
	return m.proposeSet(v)
}

// proposePlaces offers the files of the ledger's bets, whichever data sets have them.
func (m *betting) proposePlaces(v View) Verdict {
	terms := termsOf(v)
	for next, ok := m.ledger.Next(terms); ok; next, ok = m.ledger.Next(terms) {
		owner, f := v.Locate(next.Ino, next.Size, next.Kind)
		verdict, unit := Refused, m.cursor[f.Ino]
		if applies(owner) {
			verdict = offerOnce(owner, f, &unit)
		}
		if verdict == Issued {
			m.ledger.Fetched(v.Now())
		}
		if verdict != Refused {
			m.cursor[f.Ino] = unit
			return verdict
		}
		delete(m.cursor, f.Ino)
		m.ledger.Offered(next.Ino)
	}
	return Refused
}

func (m *betting) proposeSet(v View) Verdict {
	s := v.Set()
	b := m.sets[s.ID]
	if b == nil {
		return Refused
	}
	if s.Sweep != b.sweep { // a new epoch, or files have been evicted
		*b = setBet{waits: b.waits, sweep: s.Sweep}
	}
	filesLeft := s.Sweep >= 0 && int(b.file) < s.Files
	paid := filesLeft && b.waits.Pays(s.Files, s.Bytes, termsFor(v, 1))
	if !paid || !applies(v) || v.Ordered() {
		return Refused
	}
	for ; int(b.file) < s.Files; b.file++ {
		if verdict := offerOnce(v, v.File(b.file), &b.unit); verdict != Refused {
			return verdict
		}
	}
	return Refused
}

// offerOnce offers the units of a file from *next on, and moves past one that is issued. A unit that has been read is let go as
// soon as its fetch ends, so it would be issued again and again.
func offerOnce(v View, f File, next *int32) Verdict {
	verdict := offerFile(v, Want{Model: Rest, Distance: Never, Bulk: v.Set().Loose()}, f, next, nil)
	if verdict == Issued {
		*next++
	}
	return verdict
}
