package rights

import (
	"bytes"
	"container/list"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/invariant"
)

// Config holds the limits of a Table.
type Config struct {
	// Lease is the lease length of all sessions. Default 15 s.
	Lease time.Duration
	// MaxRights limits the inodes and ranges on which a session holds rights. At the limit the oldest are recalled, and
	// no new ones are granted meanwhile. Default 2^20.
	MaxRights int
	// Once a session has SpanFrom rights, its new R rights are kept in ranges of 2^SpanBits inodes, at most 2^10.
	// Defaults 1,024 and 8, for which a full range takes 2 KiB.
	SpanFrom, SpanBits int
	// EvictPerTick limits how many holders, and how many range members, are recalled from a full session per tick, so
	// as not to flood its node. Default 64.
	EvictPerTick int
	// A directory whose rights were recalled HotRecalls times within HotWindow grants none for
	// HotRest. Defaults 8, 1 s, 5 s.
	HotRecalls int
	HotWindow  time.Duration
	HotRest    time.Duration
	// InterestRest is how often a session's unused interest is dropped from the log. After a leader change, a
	// partitioned session delays changes wherever it has interest. Default 1 min.
	InterestRest time.Duration
	// MaxQueue limits the wants that wait on one inode; further ones get Unavailable. Default 4096, one for each node
	// of a large fabric.
	MaxQueue int
}

// WithDefaults fills in the zero fields.
func (c Config) WithDefaults() Config {
	set := func(p *int, v int) {
		if *p == 0 {
			*p = v
		}
	}
	dur := func(p *time.Duration, v time.Duration) {
		if *p == 0 {
			*p = v
		}
	}
	dur(&c.Lease, DefaultLease)
	set(&c.MaxRights, 1<<20)
	set(&c.SpanFrom, 1<<10)
	set(&c.SpanBits, 8)
	c.SpanBits = min(c.SpanBits, maxRangeBits)
	set(&c.EvictPerTick, 64)
	set(&c.HotRecalls, 8)
	dur(&c.HotWindow, time.Second)
	dur(&c.HotRest, 5*time.Second)
	set(&c.MaxQueue, 4096)
	dur(&c.InterestRest, time.Minute)
	return c
}

// Table is the leader's record of all rights in a namespace. Only Step changes it. It is not safe for concurrent use.
// Its memory is bounded by MaxRights per session, MaxQueue per inode, and the changes that the hub admits.
type Table struct {
	cfg         Config
	term        fabric.Term
	leading     bool
	sessions    map[fabric.SessionID]*session
	order       []*session // sorted by ID, so that effects are deterministic
	unconfirmed int        // sessions that have not confirmed this term and may have older rights
	inodes      map[fabric.Ino]*inode
	ranges      map[fabric.Ino]roster[*readRange] // by their first inode
	inSnapshot  map[uint16]int                    // inodes and ranges, by the number of their snapshot
	wants       map[uint64]*want
	changes     map[uint64]*change
	recalls     []*holder // with an outstanding recall, oldest first; pruned at each tick
	stalled     []*inode  // inodes on which a want waits for interest to be dropped
	hotDirs     []*inode  // recently recalled directories, kept until their counts expire
	ticked      fabric.Instant
	granted     int // inodes × sessions with rights

	unanswered []*invalidation // oldest first; pruned at each tick
}

// session is the table's state for one node.
type session struct {
	id          fabric.SessionID
	epoch       uint64
	lastRenewal fabric.Instant // receipt of the last renewal, or the start of this term
	seq         uint64         // of the newest grant
	confirmed   bool
	retired     bool // its renewals are refused
	replaying   bool // its new process does not listen for recalls yet
	expiring    bool // Expire was requested; nothing more is granted or renewed
	awaited     bool // it had an outstanding recall at this tick
	overdue     int  // recalls not answered in time; while there are any, renewals are refused
	rights      int  // inodes with rights, plus ranges
	// excusedUntil is until when its flushes need not make progress, because the hub keeps its uploads waiting.
	excusedUntil fabric.Instant
	// interest mirrors the log. holdersIn counts the session's holders and ranges per inode group. droppingInterest, if
	// not nil, holds the groups that the log was asked to drop at interestChecked.
	interest         groupSet
	holdersIn        [fabric.Buckets]uint32
	droppingInterest *groupSet
	interestChecked  fabric.Instant
	// oldest and newest are the ends of the list of its holders, by last grant.
	oldest, newest *holder
	ranges         list.List // of *readRange, also by last grant
}

// holder is one session's rights on one inode. right may be 0 while the file is open or a recall is outstanding.
type holder struct {
	s       *session
	i       *inode
	right   Right
	assumed Right  // the part of right that is only assumed from an earlier term
	seq     uint64 // newest grant
	open    bool   // the node has reported the file open

	// recalled is set until right has been reduced to what kind allows.
	recalled bool
	kind     RecallKind
	flush    deadline
	listed   bool // in Table.recalls
	overdue  bool

	rounds []rounds // at most one for each kind

	// W is granted and dropped through the log. logging counts the GrantW ops in flight, and logged is set once one is
	// committed. dropping is set until a DropW is committed, after which kept remains.
	logging  int
	logged   bool
	dropping bool
	kept     Right

	prev, next *holder // in the session's list
}

type inode struct {
	ino     fabric.Ino
	holders roster[*holder]
	changes []*change // in progress; while there are any, nothing is granted
	queue   []*want   // first come, first served
	stalled bool      // in Table.stalled
	writers int32     // holders with W, so that a grant of R or D need not look at the others

	recalls       int // on a directory, since window began
	window        fabric.Instant
	noGrantsUntil fabric.Instant
	hot           bool // in Table.hotDirs
}

type want struct {
	id       uint64
	s        *session
	i        *inode
	want     Want
	notified bool // a WaitingEffect was produced

	peeking bool    // it has met a writer, and holds up no later want
	writer  *holder // it is answered once this holder has answered round or a later one
	round   uint64

	recalledWriter *holder // the last holder of W that it has waited for, or nil
}

type change struct {
	id        uint64
	s         *session
	inodes    []*inode
	proceeded bool
	notified  bool

	// blocker is the holder that it waited for last. Until that one answers or a holder gains a right, the other holders'
	// answers need no scan.
	blocker *holder

	invalidations []*invalidation
	byHolder      map[*holder]*invalidation // the first of each
}

// NewTable returns a table that is not leading yet.
func NewTable(cfg Config) *Table {
	t := &Table{cfg: cfg.WithDefaults()}
	t.reset()
	return t
}

func (t *Table) reset() {
	*t = Table{cfg: t.cfg, term: t.term,
		sessions: map[fabric.SessionID]*session{}, inodes: map[fabric.Ino]*inode{}, inSnapshot: map[uint16]int{},
		wants: map[uint64]*want{}, changes: map[uint64]*change{}, ranges: map[fabric.Ino]roster[*readRange]{}}
}

// Step handles an event and appends its effects to out, in the order in which they must be carried out.
func (t *Table) Step(now fabric.Instant, e Event, out []Effect) []Effect {
	switch e := e.(type) {
	case Led:
		t.lead(now, e)
	case Deposed:
		t.reset()
	case Opened:
		t.open(now, e.Session, e.Epoch, true)
	case Renewed:
		return t.renewed(now, e, out)
	case Expired:
		return t.expired(now, e, out)
	case Reopened:
		return t.reopened(now, e, out)
	case Retired:
		if s := t.session(e.Session, e.Epoch); s != nil {
			s.retired = true
		}
	case Reconnected:
		return t.reconnected(e, out)
	case Ticked:
		return t.tick(now, e.Stalled, out)
	case UploadsWaited:
		if s := t.session(e.Session, e.Epoch); s != nil {
			s.excusedUntil = now.Add(t.cfg.Lease / 2)
		}
	case Wanted:
		return t.wanted(now, e, out)
	case Withdrawn:
		return t.withdrawn(now, e.ID, out)
	case Interested:
		t.interested(e)
	case Forgotten:
		return t.forgotten(now, e, out)
	case Logged:
		return t.logged(e, out)
	case Undone:
		return t.undone(now, e, out)
	case Created:
		return t.created(now, e, out)
	case Dropped:
		return t.dropped(now, e, out)
	case Acked:
		return t.acked(now, e, out)
	case Released:
		return t.released(now, e, out)
	case Changing:
		return t.changing(now, e, out)
	case Applied:
		return t.applied(now, e.ID, out)
	case Failed:
		return t.endChange(now, e.ID, out)
	}
	return out
}

// lead starts a term from the sessions, W rights and interest in the log.
func (t *Table) lead(now fabric.Instant, e Led) {
	t.reset()
	t.term, t.leading, t.ticked = e.Term, true, now
	for _, l := range e.Sessions {
		t.open(now, l.Session, l.Epoch, false)
	}
	for _, i := range e.Interest {
		t.interested(i)
	}
	for _, w := range e.W {
		s := t.sessions[w.Session]
		if s == nil {
			continue // impossible: the log drops W with its session
		}
		t.restoreW(t.inode(w.Ino), s)
	}
}

func (t *Table) open(now fabric.Instant, id fabric.SessionID, epoch uint64, confirmed bool) {
	if !t.leading || t.sessions[id] != nil {
		return
	}
	// Seqs grow across terms, so that a recall covers what an earlier leader granted.
	s := &session{id: id, epoch: epoch, lastRenewal: now, interestChecked: now, confirmed: confirmed, seq: uint64(t.term) << 32}
	t.sessions[id] = s
	if !confirmed {
		t.unconfirmed++
	}
	at, _ := slices.BinarySearchFunc(t.order, id, bySession)
	t.order = slices.Insert(t.order, at, s)
}

func bySession(s *session, id fabric.SessionID) int { return bytes.Compare(s.id[:], id[:]) }

// session returns a live session, or nil if its epoch differs.
func (t *Table) session(id fabric.SessionID, epoch uint64) *session {
	if s := t.sessions[id]; s != nil && s.epoch == epoch {
		return s
	}
	return nil
}

func (t *Table) renewed(now fabric.Instant, e Renewed, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return append(out, LeaseEffect{Session: e.Session, Code: fabric.Fenced})
	}
	// A refusal must not last, so its causes are those that pass or end the session. A node that has not confirmed the
	// term still gets a lease, since that is how it learns the term.
	if s.expiring || s.retired || s.overdue > 0 {
		return append(out, LeaseEffect{Session: s.id, Code: fabric.Unavailable})
	}
	s.lastRenewal = now
	for _, ino := range e.Open {
		t.holder(t.inode(ino), s).open = true
	}
	out = append(out, LeaseEffect{Session: s.id, Lease: Lease{Epoch: s.epoch, Term: t.term, Length: t.cfg.Lease}})
	if e.Dropped >= t.term {
		out = t.confirmTerm(now, s, out)
	}
	return out
}

// expired removes a session with its rights and requests.
func (t *Table) expired(now fabric.Instant, e Expired, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return out
	}
	out, touched := t.remove(now, s, out)
	for _, i := range touched {
		out = t.settle(now, i, out)
	}
	return t.unstall(now, out)
}

// remove removes a session and returns the inodes on which it had holders.
func (t *Table) remove(now fabric.Instant, s *session, out []Effect) (more []Effect, touched []*inode) {
	out = t.confirmTerm(now, s, out)
	delete(t.sessions, s.id)
	at, _ := slices.BinarySearchFunc(t.order, s.id, bySession)
	t.order = slices.Delete(t.order, at, at+1)
	for h := s.oldest; h != nil; h = s.oldest {
		touched = append(touched, h.i)
		h.open, h.recalled, h.logging, h.dropping = false, false, 0, false
		t.setRight(h, 0)
		t.dropHolderIfEmpty(h)
	}
	for s.ranges.Len() > 0 {
		t.dropRange(s.oldestRange())
	}
	return out, touched
}

func (t *Table) reconnected(e Reconnected, out []Effect) []Effect {
	s := t.session(e.Session, e.Epoch)
	if s == nil {
		return out
	}
	s.replaying = false
	for _, h := range t.recalls {
		if h.s == s && h.recalled && !h.dropping {
			out = append(out, t.recallOf(h))
		}
		if h.s == s {
			out = t.resendRounds(h, out)
		}
	}
	return out
}

// tick enforces deadlines, expires silent sessions, and trims sessions and directories that are over their limits.
func (t *Table) tick(now fabric.Instant, stalled bool, out []Effect) []Effect {
	if !t.leading {
		return out
	}
	if invariant.Enabled {
		t.assertCounts()
	}
	t.recalls = slices.DeleteFunc(t.recalls, func(h *holder) bool {
		h.listed = h.recalled || h.hasPendingRound()
		return !h.listed
	})
	out = t.escalate(now, out)
	out = t.checkRecalls(now, stalled, out)
	out = t.repeatRounds(now, out)
	for _, s := range t.order {
		if t.shouldExpire(now, s) {
			s.expiring = true
			out = append(out, Expire{Session: s.id, Epoch: s.epoch})
		}
		if s.rights > t.cfg.MaxRights-t.cfg.EvictPerTick {
			out = t.evict(now, s, out)
		}
		out = t.dropIdleInterest(now, s, out)
	}
	t.hotDirs = slices.DeleteFunc(t.hotDirs, func(i *inode) bool {
		if now < i.noGrantsUntil || now < i.window.Add(t.cfg.HotWindow) {
			return false
		}
		i.hot = false
		t.dropIfEmpty(i)
		return true
	})
	return out
}

// evict recalls the oldest rights of a full session, except W, which is expensive to give back.
func (t *Table) evict(now fabric.Instant, s *session, out []Effect) []Effect {
	n := t.cfg.EvictPerTick
	for h := s.oldest; h != nil && n > 0; h = h.next {
		if h.right != 0 && h.right&W == 0 && !h.recalled {
			out = t.recall(now, h, Take, out)
		}
		n--
	}
	return t.evictRanges(now, s, out)
}

// Holders returns the sessions that hold a right on ino or have reported it open.
func (t *Table) Holders(ino fabric.Ino) []fabric.SessionID {
	var out []fabric.SessionID
	for _, s := range t.rangeHolders(ino) {
		out = append(out, s.id)
	}
	i := t.inodes[ino]
	if i == nil {
		return out
	}
	for _, h := range i.holders.all {
		if h.right != 0 || h.open {
			out = append(out, h.s.id)
		}
	}
	return out
}

// Has returns a session's rights on ino.
func (t *Table) Has(id fabric.SessionID, ino fabric.Ino) Right {
	s := t.sessions[id]
	if _, ok := t.rangeOf(ino, s).search(ino); ok {
		return R
	}
	if i := t.inodes[ino]; i != nil {
		if h := i.holders.of(s); h != nil {
			return h.right
		}
	}
	return 0
}

// Stats are counts for status and metrics.
type Stats struct {
	Term     fabric.Term
	Leading  bool
	Sessions int
	Rights   int // inodes × sessions
	Waiting  int // wants not answered
	Changes  int // with recorded intents
	Recalls  int // unanswered at the last tick, or sent since
	Unnamed  int // sessions that may have rights of an older term
}

// Stats returns the current counts.
func (t *Table) Stats() Stats {
	return Stats{Term: t.term, Leading: t.leading, Sessions: len(t.order), Rights: t.granted,
		Waiting: len(t.wants), Changes: len(t.changes), Recalls: len(t.recalls), Unnamed: t.unconfirmed}
}
