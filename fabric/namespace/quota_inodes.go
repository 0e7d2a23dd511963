package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// ReserveInodes reserves Inodes in a tree for the node's later deferred creates. The result's Credit is what it
// got, which may be less. Tree 0 ends its reservations in all trees.
type ReserveInodes struct {
	Tree   fabric.Ino
	Inodes int64
}

func (*ReserveInodes) opcode() Opcode  { return opReserveInodes }
func (o *ReserveInodes) put(w *writer) { w.uint(uint64(o.Tree)); w.int(o.Inodes) }
func (o *ReserveInodes) get(r *reader) { o.Tree, o.Inodes = fabric.Ino(r.uint()), r.int() }

// A deferred create is acknowledged before the hub hears of it, so its place in an inode quota must be reserved in
// advance. Reservations belong to nodes rather than sessions, because deferred ops outlive sessions.

const (
	// maxReservations limits the pairs of node and tree with a reservation. Other nodes create at the hub.
	maxReservations = 256
	// A node gets at most 1/reservationShare of the remaining inodes, as with bytes.
	reservationShare = 8
)

// inodeReservation is one node's reserved inodes in one tree.
type inodeReservation struct {
	node   string
	tree   fabric.Ino
	inodes int64
}

// binds reports whether the reservation counts against a tree's quota.
func (p inodeReservation) binds(tree fabric.Ino) bool {
	return tree == p.tree || tree == fabric.RootIno
}

func getReservations(v kv.View) []inodeReservation {
	all, _ := load(v, []byte{keyReservations}, func(r *reader) (all []inodeReservation) {
		for range r.count(3) {
			all = append(all, inodeReservation{r.str(), fabric.Ino(r.uint()), r.int()})
		}
		return all
	})
	return all
}

// putReservations stores the reservations that are not used up.
func (m *machine) putReservations(all []inodeReservation) {
	if all = slices.DeleteFunc(all, func(p inodeReservation) bool { return p.inodes <= 0 }); len(all) == 0 {
		m.v.Delete([]byte{keyReservations})
		return
	}
	save(m.v, []byte{keyReservations}, func(w *writer) {
		w.uint(uint64(len(all)))
		for _, p := range all {
			w.str(p.node)
			w.uint(uint64(p.tree))
			w.int(p.inodes)
		}
	})
}

// ownReservation returns all reservations, and among them this node's in a tree, which may be empty.
func (m *machine) ownReservation(tree fabric.Ino) (all []inodeReservation, own *inodeReservation) {
	all = getReservations(m.v)
	at := slices.IndexFunc(all, func(p inodeReservation) bool { return p.node == m.sess.Node && p.tree == tree })
	if at < 0 {
		at, all = len(all), append(all, inodeReservation{node: m.sess.Node, tree: tree})
	}
	return all, &all[at]
}

// inodesLeft returns how many inodes of a quota are neither used nor reserved.
func (m *machine) inodesLeft(q *Quota) int64 {
	left := q.Inodes - q.UsedInodes
	for _, p := range getReservations(m.v) {
		if p.binds(q.Tree) {
			left -= p.inodes
		}
	}
	return left
}

// reserveInodes never reduces a reservation that the node still wants, because it has kept deferring creates since it
// asked.
func (m *machine) reserveInodes(o *ReserveInodes) OpResult {
	if o.Tree == 0 {
		m.endInodeReservations(m.sess.Node)
		return OpResult{}
	}
	all, own := m.ownReservation(o.Tree)
	most := int64(Allotment)
	if _, ok := getQuota(m.v, o.Tree); !ok || len(all) > maxReservations {
		most = 0
	}
	for _, q := range m.limits(o.Tree) {
		if q.Inodes > 0 {
			most = min(most, (own.inodes+m.inodesLeft(&q))/reservationShare)
		}
	}
	credit := min(max(o.Inodes, 0), max(own.inodes, most))
	own.inodes = credit
	m.putReservations(all)
	return OpResult{Credit: credit}
}

// roomToMake reports whether a new inode fits into a tree. A deferred create draws on its node's reservation.
func (m *machine) roomToMake(tree fabric.Ino, bytes int64) fabric.Code {
	if tree != 0 && m.deferring {
		if all, own := m.ownReservation(tree); own.inodes > 0 {
			own.inodes--
			m.putReservations(all)
			return m.room(tree, bytes, 0)
		}
	}
	return m.room(tree, bytes, 1)
}

func (m *machine) endInodeReservations(node string) {
	m.putReservations(slices.DeleteFunc(getReservations(m.v), func(p inodeReservation) bool { return p.node == node }))
}

// reclaim ends the reservations in a tree of nodes without a session, which may never return.
func (m *machine) reclaim(tree fabric.Ino) {
	present := map[string]bool{}
	for s := range Sessions(m.v) {
		present[s.Node] = true
	}
	m.putReservations(slices.DeleteFunc(getReservations(m.v), func(p inodeReservation) bool { return p.binds(tree) && !present[p.node] }))
}
