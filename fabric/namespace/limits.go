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

// IDs is a set of user or group ids; empty: all.
type IDs []IDRange

// Has says whether id is in the set.
func (s IDs) Has(id uint32) bool {
	return len(s) == 0 || slices.ContainsFunc(s, func(r IDRange) bool { return r.First <= id && id <= r.Last })
}

// or gives id if it is in the set, else the first that is.
func (s IDs) or(id uint32) uint32 {
	if s.Has(id) {
		return id
	}
	return s[0].First
}

func (s IDs) valid() bool {
	return len(s) <= MaxRanges && !slices.ContainsFunc(s, func(r IDRange) bool { return r.First > r.Last })
}

// Limits is the part of a spoke's grant that the state machine enforces (A51). The zero value limits nothing.
type Limits struct {
	// UIDs and GIDs are in whose name the spoke may make changes, and to whom it may give files.
	UIDs IDs `json:",omitempty"`
	GIDs IDs `json:",omitempty"`
	// Bytes is by how much its nodes may make the namespace grow; 0: no limit.
	Bytes int64 `json:",omitempty"`
}

// Valid says whether l makes sense.
func (l Limits) Valid() bool { return l.UIDs.valid() && l.GIDs.valid() && l.Bytes >= 0 }

// Equal says whether l and o say the same.
func (l Limits) Equal(o Limits) bool {
	return slices.Equal(l.UIDs, o.UIDs) && slices.Equal(l.GIDs, o.GIDs) && l.Bytes == o.Bytes
}

// None says whether l limits nothing.
func (l Limits) None() bool { return l.Equal(Limits{}) }

// Admits says whether changes may be made in the name of who.
func (l Limits) Admits(who *fabric.Cred) bool {
	return l.UIDs.Has(who.UID) && l.GIDs.Has(who.GID) && !slices.ContainsFunc(who.Groups, func(g uint32) bool { return !l.GIDs.Has(g) })
}

// Gives says whether a file may get the owner and group that set names.
func (l Limits) Gives(set *fabric.SetAttr) bool {
	return (set.Set&fabric.SetUID == 0 || l.UIDs.Has(set.UID)) && (set.Set&fabric.SetGID == 0 || l.GIDs.Has(set.GID))
}

// writes says whether anybody within l could write a file. Content comes without a caller: it is many callers'.
func (l Limits) writes(a *fabric.Attr) bool {
	return l.UIDs.Has(0) || l.UIDs.Has(a.UID) || a.Mode&0o020 != 0 && l.GIDs.Has(a.GID) || a.Mode&0o002 != 0
}

const opSetLimits Opcode = 255

// SetLimits is the hub's own op. It copies a spoke's limits as the system group had them at Index, and binds its
// live sessions too. Stale: a later copy is there.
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

// Allowance is a spoke's limits as its namespace has them.
type Allowance struct {
	Limits
	Index uint64 // of the system group
	Used  int64  // of Bytes
}

// SpokeOf is the spoke that a session's node belongs to.
func SpokeOf(node string) string {
	spoke, _, _ := strings.Cut(node, "/")
	return spoke
}

func limitsKey(spoke string) []byte { return append([]byte{keyLimits}, spoke...) }

// GetAllowance reads a spoke's; it is zero if the spoke never had limits.
func GetAllowance(v kv.View, spoke string) Allowance {
	a, _ := load(v, limitsKey(spoke), func(r *reader) Allowance { return Allowance{r.limits(), r.uint(), r.int()} })
	return a
}

func (m *machine) putAllowance(spoke string, a *Allowance) {
	save(m.v, limitsKey(spoke), func(w *writer) { w.limits(&a.Limits); w.uint(a.Index); w.int(a.Used) })
}

// allowance gives that of a session. One without limits pays no read for it.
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

// rewindLimits lets any copy replace those that are there: after a restore the system group counts anew.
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
