package namespace

import (
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// MaxRanges bounds the ranges of one IDs.
const MaxRanges = 64

// IDRange is the user or group ids from First to Last.
type IDRange struct{ First, Last uint32 }

// IDs is a set of user or group IDs. The empty set means all.
type IDs []IDRange

// Has reports whether id is in the set.
func (s IDs) Has(id uint32) bool {
	return len(s) == 0 || slices.ContainsFunc(s, func(r IDRange) bool { return r.First <= id && id <= r.Last })
}

// or returns id if it is in the set, and otherwise the set's first ID.
func (s IDs) or(id uint32) uint32 {
	if s.Has(id) {
		return id
	}
	return s[0].First
}

func (s IDs) valid() bool {
	return len(s) <= MaxRanges && !slices.ContainsFunc(s, func(r IDRange) bool { return r.First > r.Last })
}

// Limits is the part of a spoke's access grant that the state machine enforces. The zero value limits nothing.
type Limits struct {
	// UIDs and GIDs are the identities that the spoke may act as and give files to.
	UIDs IDs `json:",omitempty"`
	GIDs IDs `json:",omitempty"`
	// Bytes limits how much its nodes may grow the namespace; 0 means no limit.
	Bytes int64 `json:",omitempty"`
}

// Valid reports whether l is well formed.
func (l Limits) Valid() bool { return l.UIDs.valid() && l.GIDs.valid() && l.Bytes >= 0 }

// Equal reports whether l and o are the same limits.
func (l Limits) Equal(o Limits) bool {
	return slices.Equal(l.UIDs, o.UIDs) && slices.Equal(l.GIDs, o.GIDs) && l.Bytes == o.Bytes
}

// None reports whether l limits nothing.
func (l Limits) None() bool { return l.Equal(Limits{}) }

// Admits reports whether changes may be made in the name of who.
func (l Limits) Admits(who *fabric.Cred) bool {
	return l.UIDs.Has(who.UID) && l.GIDs.Has(who.GID) && !slices.ContainsFunc(who.Groups, func(g uint32) bool { return !l.GIDs.Has(g) })
}

// Gives reports whether a file may get the owner and group that set names.
func (l Limits) Gives(set *fabric.SetAttr) bool {
	return (set.Set&fabric.SetUID == 0 || l.UIDs.Has(set.UID)) && (set.Set&fabric.SetGID == 0 || l.GIDs.Has(set.GID))
}

// writes reports whether any identity within l could write a file. A publish names no caller, because it may combine
// the writes of many.
func (l Limits) writes(a *fabric.Attr) bool {
	return l.UIDs.Has(0) || l.UIDs.Has(a.UID) || a.Mode&0o020 != 0 && l.GIDs.Has(a.GID) || a.Mode&0o002 != 0
}

// SetLimits copies a spoke's limits as the system group had them at Index, and also applies them to its live sessions.
// It fails with Stale if there is a newer copy.
type SetLimits struct {
	Spoke  string
	Index  uint64
	Limits Limits
}

func (*SetLimits) opcode() Opcode  { return opSetLimits }
func (o *SetLimits) put(w *writer) { w.str(o.Spoke); w.uint(o.Index); w.limits(&o.Limits) }
func (o *SetLimits) get(r *reader) { o.Spoke, o.Index, o.Limits = r.str(), r.uint(), r.limits() }

func (w *writer) limits(l *Limits) {
	for _, ids := range []IDs{l.UIDs, l.GIDs} {
		w.uint(uint64(len(ids)))
		for _, r := range ids {
			w.uint(uint64(r.First))
			w.uint(uint64(r.Last))
		}
	}
	w.int(l.Bytes)
}

func (r *reader) limits() (l Limits) {
	for _, ids := range []*IDs{&l.UIDs, &l.GIDs} {
		for range r.count(2) {
			*ids = append(*ids, IDRange{r.u32(), r.u32()})
		}
	}
	l.Bytes = r.int()
	return l
}

// Allowance is the namespace's copy of a spoke's limits, and their use.
type Allowance struct {
	Limits
	Index uint64 // of the system group
	Used  int64  // of Bytes
}

// SpokeOf returns the name of the spoke that a node belongs to.
func SpokeOf(node string) string {
	spoke, _, _ := strings.Cut(node, "/")
	return spoke
}

func limitsKey(spoke string) []byte { return append([]byte{keyLimits}, spoke...) }

// GetAllowance reads a spoke's allowance, which is zero if it never had limits.
func GetAllowance(v kv.View, spoke string) Allowance {
	a, _ := load(v, limitsKey(spoke), func(r *reader) Allowance { return Allowance{r.limits(), r.uint(), r.int()} })
	return a
}

func (m *machine) putAllowance(spoke string, a *Allowance) {
	save(m.v, limitsKey(spoke), func(w *writer) { w.limits(&a.Limits); w.uint(a.Index); w.int(a.Used) })
}

// allowance returns a session's allowance. For a session without limits it reads nothing.
func (m *machine) allowance(s *Session) Allowance {
	if !s.Limited {
		return Allowance{}
	}
	return GetAllowance(m.v, SpokeOf(s.Node))
}

func (m *machine) setLimits(o *SetLimits) OpResult {
	a := GetAllowance(m.v, o.Spoke)
	switch {
	case o.Spoke == "" || !o.Limits.Valid():
		return OpResult{Code: fabric.Invalid}
	case o.Index < a.Index:
		return OpResult{Code: fabric.Stale}
	}
	if a.Limits, a.Index = o.Limits, o.Index; a.Bytes == 0 {
		a.Used = 0
	}
	m.putAllowance(o.Spoke, &a)
	for _, s := range collect(Sessions(m.v)) {
		if SpokeOf(s.Node) == o.Spoke {
			s.Limited = !a.None()
			save(m.v, sessionKey(keySession, s.ID), func(w *writer) { w.sessionRecord(&s) })
		}
	}
	return OpResult{}
}

// rewindLimits lets any new copy replace the stored limits, because the system group's index starts over after a
// restore.
func (m *machine) rewindLimits() {
	var spokes []string
	for k := range m.v.Scan(limitsKey(""), after(limitsKey(""))) {
		spokes = append(spokes, string(k[1:]))
	}
	for _, spoke := range spokes {
		a := GetAllowance(m.v, spoke)
		a.Index = 0
		m.putAllowance(spoke, &a)
	}
}
