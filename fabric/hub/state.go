package hub

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/hub/internal/group"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// termState is what a new leader reads from the state.
type termState struct {
	event    rights.Led
	sessions []namespace.Session
}

// writingNodes returns the nodes that have W, and can be asked about it.
func (l *termState) writingNodes() (nodes []string) {
	writes := map[fabric.SessionID]bool{}
	for _, w := range l.event.W {
		writes[w.Session] = true
	}
	for _, s := range l.sessions {
		if writes[s.ID] && answersPolls(s) {
			nodes = append(nodes, s.Node)
		}
	}
	return nodes
}

// view runs read with a view of the committed state, snapshots included. It may wait for a disk, so n.mu must not be held.
func (n *Namespace) view(read func(v kv.View)) {
	v, done := n.deps.State.View()
	defer done()
	read(namespace.WithPast(v))
}

// readTermState reads the sessions, their interest and the W rights for a new term.
func (n *Namespace) readTermState(term fabric.Term) termState {
	l := termState{event: rights.Led{Term: term}}
	n.view(func(v kv.View) {
		for s := range namespace.Sessions(v) {
			l.sessions = append(l.sessions, s)
			l.event.Sessions = append(l.event.Sessions, rights.Known{Session: s.ID, Epoch: s.Epoch})
			l.event.Interest = append(l.event.Interest, rights.Interested{Session: s.ID, Epoch: s.Epoch,
				Buckets: slices.Collect(namespace.Interests(v, s.ID))})
		}
		for ino, id := range namespace.WRights(v) {
			l.event.W = append(l.event.W, rights.Owned{Session: id, Ino: ino})
		}
	})
	return l
}

// info returns the description of the namespace that nodes get.
func (n *Namespace) info() (i namespace.Info, ok bool) {
	n.view(func(v kv.View) { i, ok = namespace.GetInfo(v) })
	return i, ok
}

// hasW reports whether the log gives the session W on ino.
func hasW(v kv.View, ino fabric.Ino, id fabric.SessionID) bool {
	owner, ok := namespace.GetW(v, ino)
	return ok && owner == id
}

// Log puts the commands of one namespace into one durable order. fabric/hub/consensus implements it, and
// fabric/hub/logtest tests implementations.
type Log = group.Log

// State is the namespace's committed state at this node. fabric/hub/state implements it.
type State = group.State

// Packs stores the namespace's blobs and finds them through the same state. *pack.Store implements it.
type Packs = group.Packs
