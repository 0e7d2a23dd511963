package namespace

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// This file is credit for inodes (A25). A step has been answered when the hub hears of it, so its room in a tree
// is promised before. The promise is to a node, not to a session: steps outlive those.

const (
	// maxPromises bounds the pairs of node and tree that have credit at one time; others create at the hub.
	maxPromises = 256
	// promiseShare: a node gets at most one in so many of the inodes that are left, as with bytes.
	promiseShare = 8
)

// promise is the credit of one node in one tree.
type promise struct {
	node   string
	tree   fabric.Ino
	inodes int64
}

// binds says whether the promise counts for the quota of a tree.
func (p promise) binds(tree fabric.Ino) bool { return tree == p.tree || tree == fabric.RootIno }

func getPromises(v kv.View) []promise {
	all, _ := load(v, []byte{keyPromises}, func(r *reader) (all []promise) {
		for range r.count(3) {
			all = append(all, promise{r.str(), fabric.Ino(r.uint()), r.int()})
		}
		return all
	})
	return all
}

// putPromises stores those of which something is left.
func (m *machine) putPromises(all []promise) {
	if all = slices.DeleteFunc(all, func(p promise) bool { return p.inodes <= 0 }); len(all) == 0 {
		m.v.Delete([]byte{keyPromises})
		return
	}
	save(m.v, []byte{keyPromises}, func(w *writer) {
		w.uint(uint64(len(all)))
		for _, p := range all {
			w.str(p.node)
			w.uint(uint64(p.tree))
			w.int(p.inodes)
		}
	})
}

// ownPromise gives all promises, and among them that to this node in a tree, which may be of nothing.
func (m *machine) ownPromise(tree fabric.Ino) (all []promise, own *promise) {
	all = getPromises(m.v)
	at := slices.IndexFunc(all, func(p promise) bool { return p.node == m.sess.Node && p.tree == tree })
	if at < 0 {
		at, all = len(all), append(all, promise{node: m.sess.Node, tree: tree})
	}
	return all, &all[at]
}

// inodesLeft is how many inodes of a quota that limits them nobody uses or was promised.
func (m *machine) inodesLeft(q *Quota) int64 {
	left := q.Inodes - q.UsedInodes
	for _, p := range getPromises(m.v) {
		if p.binds(q.Tree) {
			left -= p.inodes
		}
	}
	return left
}

// reserveInodes takes nothing away that the node still wants: it has gone on making steps since it asked.
func (m *machine) reserveInodes(o *ReserveInodes) OpResult {
	if o.Tree == 0 {
		m.endPromises(m.sess.Node)
		return OpResult{}
	}
	all, own := m.ownPromise(o.Tree)
	most := int64(Allotment)
	if _, ok := getQuota(m.v, o.Tree); !ok || len(all) > maxPromises {
		most = 0
	}
	for _, q := range m.limits(o.Tree) {
		if q.Inodes > 0 {
			most = min(most, (own.inodes+m.inodesLeft(&q))/promiseShare)
		}
	}
	credit := min(max(o.Inodes, 0), max(own.inodes, most))
	own.inodes = credit
	m.putPromises(all)
	return OpResult{Credit: credit}
}

// roomToMake says whether a new inode fits into a tree. That of a step comes out of its node's credit.
func (m *machine) roomToMake(tree fabric.Ino, bytes int64) fabric.Code {
	if tree != 0 && m.stepping {
		if all, own := m.ownPromise(tree); own.inodes > 0 {
			own.inodes--
			m.putPromises(all)
			return m.room(tree, bytes, 0)
		}
	}
	return m.room(tree, bytes, 1)
}

func (m *machine) endPromises(node string) {
	m.putPromises(slices.DeleteFunc(getPromises(m.v), func(p promise) bool { return p.node == node }))
}

// reclaim ends what nodes without a session were promised of a tree: they may never come back.
func (m *machine) reclaim(tree fabric.Ino) {
	present := map[string]bool{}
	for s := range Sessions(m.v) {
		present[s.Node] = true
	}
	m.putPromises(slices.DeleteFunc(getPromises(m.v), func(p promise) bool { return p.binds(tree) && !present[p.node] }))
}
