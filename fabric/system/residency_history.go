package system

import (
	"cmp"
	"fmt"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// This file records where each namespace has been. A node is recorded before it gets a session, and a spoke's record is
// never removed.

const (
	// MaxHolders is how many nodes of one spoke are remembered for a namespace.
	MaxHolders = 4096
	// MaxLabelHistory is how many sets of labels are remembered for a spoke that has had a namespace.
	MaxLabelHistory = 64
	// MaxPurgeProblem limits the text of a PurgeReport, in bytes.
	MaxPurgeProblem = 300
)

// NodeName names a node of a spoke.
type NodeName struct {
	Spoke string
	Node  string `json:",omitempty"`
}

// String returns SPOKE/NODE.
func (n NodeName) String() string { return n.Spoke + "/" + n.Node }

func (n NodeName) valid() bool {
	return checkName(n.Spoke) == fabric.OK && n.Node != "" && len(n.Node) <= MaxName
}

// Place is a namespace at a spoke or at one of its nodes.
type Place struct {
	Namespace string
	ID        uint64
	NodeName
}

// Placement records that a spoke has had a namespace.
type Placement struct {
	ID    uint64 // of the namespace
	Spoke string
	First fabric.Time
	// Incomplete means that nodes without a Holder may have had it, before recording began or beyond MaxHolders.
	Incomplete bool          `json:",omitempty"`
	Labels     []LabelsSince // the oldest first
	Barred     fabric.Time   `json:",omitempty"` // since when the rule has barred it; 0 while it does not
	Discard    bool          `json:",omitempty"` // see ResidencyChange
	WrittenOff fabric.Time   `json:",omitempty"`
}

// LabelsSince are the labels that a spoke had from some time on.
type LabelsSince struct {
	Since  fabric.Time
	Labels Labels
}

// Holder records that a node has had a namespace.
type Holder struct {
	ID uint64 // of the namespace
	NodeName
	First      fabric.Time `json:",omitempty"` // 0 for a node that has only confirmed that it has nothing
	Purged     fabric.Time `json:",omitempty"` // 0 while it may have data
	WrittenOff fabric.Time `json:",omitempty"`
	Remains
	Discarded int `json:",omitempty"` // files whose unpublished writes were deleted
}

// Remains is what keeps a node from confirming a purge.
type Remains struct {
	Files   int    `json:",omitempty"` // with unpublished writes
	Bytes   int64  `json:",omitempty"`
	Problem string `json:",omitempty"`
}

// PurgeReport is what a node says about a purge. Without Remains it confirms it.
type PurgeReport struct {
	Place
	Barred fabric.Time // as in the Placement, so that a late report does not count for a later purge
	Remains
	Discarded int `json:",omitempty"`
}

// Settled reports whether the hub expects nothing more of the node.
func (h *Holder) Settled() bool { return h.Purged != 0 || h.WrittenOff != 0 }

func placementName(id uint64, spoke string) string { return fmt.Sprintf("%016x/%s", id, spoke) }

func holderName(id uint64, n NodeName) string { return placementName(id, n.String()) }

// below lists the records whose names begin with a prefix and a slash.
func below[T any](v kv.View, kind byte, prefix string) iter.Seq[T] {
	return func(yield func(T) bool) {
		for _, p := range v.Scan(key(kind, prefix+"/"), key(kind, prefix+string(rune('/'+1)))) {
			var r T
			if err := decode(p, &r); err != nil {
				panic(fmt.Sprintf("system: record of kind %c: %v", kind, err))
			}
			if !yield(r) {
				return
			}
		}
	}
}

// GetPlacement reads the record of a namespace at a spoke.
func GetPlacement(v kv.View, id uint64, spoke string) (Placement, bool) {
	return get[Placement](v, kindPlacement, placementName(id, spoke))
}

// Placements lists the spokes that have had a namespace, by name.
func Placements(v kv.View, id uint64) iter.Seq[Placement] {
	return below[Placement](v, kindPlacement, fmt.Sprintf("%016x", id))
}

// GetHolder reads the record of a namespace at a node.
func GetHolder(v kv.View, id uint64, n NodeName) (Holder, bool) {
	return get[Holder](v, kindHolder, holderName(id, n))
}

// Holders lists the nodes of a spoke that have had a namespace, by name.
func Holders(v kv.View, id uint64, spoke string) iter.Seq[Holder] {
	return below[Holder](v, kindHolder, placementName(id, spoke))
}

func (p *Placement) store(v kv.View) {
	v.Set(key(kindPlacement, placementName(p.ID, p.Spoke)), encode(p))
}

func (h *Holder) store(v kv.View) { v.Set(key(kindHolder, holderName(h.ID, h.NodeName)), encode(h)) }

type recording struct{ Since fabric.Time }

// RecordedSince returns when the hub began to record where namespaces are, or 0 if it has not.
func RecordedSince(v kv.View) fabric.Time {
	r, _ := get[recording](v, kindRecording, "")
	return r.Since
}

// beginRecording assumes that each spoke has used its grants.
func beginRecording(v kv.View, now fabric.Time) {
	if _, ok := v.Get(key(kindRecording, "")); ok {
		return
	}
	v.Set(key(kindRecording, ""), encode(recording{now}))
	for _, s := range slices.Collect(Spokes(v)) {
		for _, g := range s.Grants {
			n, _ := GetNamespace(v, g.Namespace)
			p := Placement{ID: n.Info.ID, Spoke: s.Name, First: now, Incomplete: true}
			p.review(v, g.Namespace, &s, now)
		}
	}
}

// review brings a placement up to date with its spoke's labels and its namespace's rule, and stores it.
func (p *Placement) review(v kv.View, namespace string, s *Spoke, now fabric.Time) {
	if len(p.Labels) == 0 || p.Labels[len(p.Labels)-1].Labels != s.Labels {
		p.Labels = append(p.Labels[max(len(p.Labels)+1-MaxLabelHistory, 0):], LabelsSince{now, s.Labels})
	}
	if Barred(v, namespace, s) {
		p.Barred = cmp.Or(p.Barred, now)
	} else {
		p.Barred, p.Discard, p.WrittenOff = 0, false, 0
	}
	p.store(v)
}

// hold also works for a spoke that the state lacks, so that a restore keeps the history of one that came after the backup.
func hold(v kv.View, at Place, now fabric.Time) Result {
	if !at.valid() {
		return fail(fabric.Invalid, "invalid node %.140q", at.NodeName)
	}
	s, _ := GetSpoke(v, at.Spoke)
	p, ok := GetPlacement(v, at.ID, at.Spoke)
	if !ok { // a barred spoke can only have got it before recording began
		p = Placement{ID: at.ID, Spoke: at.Spoke, First: now, Incomplete: Barred(v, at.Namespace, &s)}
	}
	h := p.holder(v, at.NodeName)
	h.First, h.Purged, h.WrittenOff, h.Remains = cmp.Or(h.First, now), 0, 0, Remains{}
	h.store(v)
	p.review(v, at.Namespace, &s, now)
	return Result{}
}

// holder returns a node's record, or makes room for a new one. The caller stores both records.
func (p *Placement) holder(v kv.View, n NodeName) Holder {
	if h, ok := GetHolder(v, p.ID, n); ok {
		return h
	}
	if all := slices.Collect(Holders(v, p.ID, p.Spoke)); len(all) >= MaxHolders {
		settled := slices.DeleteFunc(slices.Clone(all), func(h Holder) bool { return h.Purged == 0 })
		if len(settled) == 0 {
			settled, p.Incomplete = all, true
		}
		oldest := slices.MinFunc(settled, func(a, b Holder) int { return cmp.Compare(a.First, b.First) })
		remove(v, kindHolder, holderName(p.ID, oldest.NodeName))
	}
	return Holder{ID: p.ID, NodeName: n}
}

// reportPurge ignores a report on a purge that is no longer wanted.
func reportPurge(v kv.View, r *PurgeReport, now fabric.Time) Result {
	if !r.valid() || len(r.Problem) > MaxPurgeProblem || r.Files < 0 || r.Bytes < 0 || r.Discarded < 0 {
		return fail(fabric.Invalid, "malformed report of a purge")
	}
	p, _ := GetPlacement(v, r.ID, r.Spoke)
	if p.Barred == 0 || p.Barred != r.Barred {
		return Result{}
	}
	h := p.holder(v, r.NodeName)
	if h.Remains, h.Discarded = r.Remains, max(h.Discarded, r.Discarded); r.Remains == (Remains{}) {
		h.Purged, h.WrittenOff = cmp.Or(h.Purged, now), 0
	} else {
		h.Purged = 0
	}
	h.store(v)
	p.store(v)
	return Result{}
}

func notBarred(at Place) Result {
	return fail(fabric.Precondition, "no purge of namespace %.80q is due at spoke %.80q", at.Namespace, at.Spoke)
}

func discard(v kv.View, at Place) Result {
	p, _ := GetPlacement(v, at.ID, at.Spoke)
	if p.Barred == 0 {
		return notBarred(at)
	}
	p.Discard = true
	p.store(v)
	return Result{}
}

func writeOff(v kv.View, at Place, now fabric.Time) Result {
	p, _ := GetPlacement(v, at.ID, at.Spoke)
	if p.Barred == 0 {
		return notBarred(at)
	}
	if _, ok := GetHolder(v, at.ID, at.NodeName); at.Node != "" && !ok {
		return fail(fabric.NotExist, "node %.140q is not known to have had namespace %s", at.NodeName, at.Namespace)
	}
	for _, h := range slices.Collect(Holders(v, at.ID, at.Spoke)) {
		if !h.Settled() && (at.Node == "" || at.Node == h.Node) {
			h.WrittenOff = now
			h.store(v)
		}
	}
	if at.Node == "" {
		p.WrittenOff = cmp.Or(p.WrittenOff, now)
		p.store(v)
	}
	return Result{}
}
