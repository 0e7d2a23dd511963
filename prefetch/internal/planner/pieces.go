package planner

import (
	"slices"
	"sort"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/prefetch"
	"github.com/spokefs/spokefs/prefetch/internal/gate"
	"github.com/spokefs/spokefs/prefetch/internal/model"
)

const (
	// maxUnreadPieces bounds the pieces that are queued or fetched, and not yet read.
	maxUnreadPieces = 8 * model.MaxPieces
	// pieceCredit is by how much pieces may exceed the budget. Their readers skip most bytes, and so earn little of it.
	pieceCredit = 32 << 20
	// maxRenewals is for how many more lifetimes a piece may wait while a slow reader is using others.
	maxRenewals = 8
)

// piece is a range that is much smaller than a unit. It is admitted and counted like a unit, but is not held: once it has
// arrived, it is left to the cache's own policy. Only a slice is held until it expires, because the spoke drops all slices
// once nothing is held.
type piece struct {
	record
	set      *dataSet // whose account is charged
	features gate.Features
	cost     int64 // the bytes that its model is charged with
	renewals int   // how often it has reached its expiry

	queued   bool // it waits for the link
	inFlight bool
	held     bool // its fetch has protected it from eviction, and no Unhold has followed
	read     bool // a read has touched it, so it has left the dispatcher's pieces
	late     bool // that read had to wait
	sliced   bool // only its own bytes are fetched, and not its chunks
}

// findPiece returns the place of the first unread piece that begins at or after an offset.
func (dp *dispatcher) findPiece(ino fabric.Ino, off int64) int {
	return sort.Search(len(dp.pieces), func(i int) bool {
		return dp.pieces[i].Ino > ino || dp.pieces[i].Ino == ino && dp.pieces[i].Off >= off
	})
}

func (pc *piece) fetchedRange() Range {
	return Range{Ino: pc.Ino, Off: pc.Off, Len: pc.Len, Shared: true, Sliced: pc.sliced}
}

func (v *view) ExpectPiece(m gate.Model, context uint8, r record) { v.queuePiece(m, context, r, false) }

func (v *view) ExpectSlice(m gate.Model, context uint8, r record) {
	v.queuePiece(m, context, r, v.dispatcher.maySlice(r.Len))
}

// maySlice reports whether so many more bytes would stay in the memory for slices until they are read. Slices always
// come from the hub, so a node with peers takes whole chunks, which cross the link once for the site.
func (dp *dispatcher) maySlice(bytes int64) bool {
	slicer, ok := dp.effects.(Slicer)
	hasPeers := dp.retainer.siteTransit > 0
	if !ok || hasPeers {
		return false
	}
	_, memory := slicer.SliceLimits()
	return dp.slicedBytes+bytes <= memory/4
}

func (v *view) queuePiece(m gate.Model, context uint8, r record, sliced bool) {
	dp := v.dispatcher
	full := v.pieces.len() >= model.MaxPieces || len(dp.pieces) >= maxUnreadPieces
	if !v.speculates() || r.Len <= 0 || full {
		return
	}
	pc := &piece{record: r, set: v.dataSet, features: gate.Features{Model: m, Context: context, Set: uint64(v.Root)}, queued: true}
	if sliced {
		pc.sliced = true
		dp.slicedBytes += r.Len
	}
	v.pieces.push(pc)
	dp.pieces = slices.Insert(dp.pieces, dp.findPiece(r.Ino, r.Off), pc)
	dp.watch(expiry{piece: pc}, m)
}

// pullPiece adds the oldest piece that is admitted to the batch, and reports whether there was one.
func (dp *dispatcher) pullPiece(s *dataSet) bool {
	for ; s.pieces.len() > 0 && dp.batch.Urgent; s.pieces.pop() {
		pc := s.pieces.peek()
		if !pc.queued {
			continue
		}
		credit := pieceCredit + min(dp.retainer.heldInBulk(s), announcedCredit) // tensors must not use up the credit of their probes
		switch dp.admit(s, pc.features, pc.Len-credit) {
		case model.Blocked:
			return false
		case model.Issued:
			pc.queued, pc.inFlight, pc.held, pc.cost = false, true, true, pc.Len
			s.account.Fetched(pc.features.Model, pc.cost)
			dp.batch.add(pc.fetchedRange(), batchUnit{piece: pc}, sizeOf(pc.record))
			return true
		}
	}
	return false
}

// pieceDone takes the bytes that had to be fetched for a piece. Its model is not charged with the rest of their chunks.
func (dp *dispatcher) pieceDone(pc *piece, fetched int64) {
	pc.inFlight, pc.cost = false, min(fetched, pc.Len)
	pc.set.account.Fetched(pc.features.Model, pc.cost-pc.Len)
	pc.set.account.Uncharged(fetched - pc.cost)
	if !pc.sliced {
		dp.unholdPiece(pc)
	}
	if pc.read {
		dp.settlePiece(pc)
	}
}

func (dp *dispatcher) unholdPiece(pc *piece) {
	if pc.held {
		pc.held = false
		dp.effects.Retain(pc.fetchedRange(), Unhold)
	}
}

// removePiece takes a piece out of the unread ones.
func (dp *dispatcher) removePiece(i int) {
	if pc := dp.pieces[i]; pc.sliced {
		dp.slicedBytes -= pc.Len
	}
	dp.pieces = slices.Delete(dp.pieces, i, i+1)
}

// readPieces marks the pieces that a read touches as used.
func (dp *dispatcher) readPieces(a *prefetch.Access) {
	for i := dp.findPiece(a.Ino, a.Off+a.Len) - 1; i >= 0 && dp.pieces[i].Ino == a.Ino && dp.pieces[i].End() > a.Off; i-- {
		pc := dp.pieces[i]
		dp.removePiece(i)
		pc.set.pieceRead = dp.now
		pc.read, pc.late = true, a.Hit != prefetch.Resident
		dp.settlePiece(pc)
	}
}

func (dp *dispatcher) expirePiece(e expiry) {
	pc := e.piece
	pc.queued = false
	pc.renewals++
	readerIsSlow := pc.renewals <= maxRenewals && dp.now.Sub(pc.set.pieceRead) < model.SpecOf(pc.features.Model).Lifetime
	if pc.inFlight || !pc.read && readerIsSlow {
		dp.watch(e, pc.features.Model)
		return
	}
	dp.unholdPiece(pc)
	if !pc.read {
		dp.removePiece(slices.Index(dp.pieces, pc))
		dp.settlePiece(pc)
	}
}

// settlePiece counts a piece that has arrived as used or as wasted.
func (dp *dispatcher) settlePiece(pc *piece) {
	if pc.inFlight || pc.cost == 0 {
		return
	}
	if pc.read {
		pc.set.account.Used(pc.features.Model, pc.cost, pc.late)
	} else {
		pc.set.account.Wasted(pc.features.Model, pc.cost)
	}
	dp.gate.Learn(pc.features, pc.read)
}

func (dp *dispatcher) movePieces(from, to *dataSet) {
	for _, pc := range dp.pieces {
		if pc.set == from {
			pc.set = to
		}
	}
}
