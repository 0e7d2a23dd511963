package hub

import (
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// A command can give its session W on new inodes, and can give W back. The table learns of both after the log. If the
// command is a repeat, the session may be returning that W meanwhile, and must not be granted it again. The state is read
// without Namespace.mu, so the returns that reach the table during that read are collected, and count against it.

// writeChanges is what one command did to its session's W rights, as far as the state still agrees.
type writeChanges struct {
	granted   []fabric.Ino // created with W, according to the result
	inherited []fabric.Ino // created by deferred ops
	dropped   []fabric.Ino // given back by a publish with DropW
	returned  []fabric.Ino // since before the state was read; Namespace.mu guards it
}

// readWriteChanges compares an applied command with the state. takeGainsLocked must follow.
func (s *Session) readWriteChanges(c *namespace.Command, res namespace.Result) *writeChanges {
	w := &writeChanges{inherited: madeBy(c.Ops)}
	for i, r := range res.Ops {
		if r.W {
			w.granted = append(w.granted, r.Attr.Ino)
		}
		if i >= len(c.Ops) || r.Code != fabric.OK {
			continue
		}
		if p, ok := c.Ops[i].(*namespace.Publish); ok && p.DropW {
			w.dropped = append(w.dropped, p.Ino)
		}
	}
	if len(w.granted)+len(w.inherited)+len(w.dropped) == 0 {
		return w
	}
	s.n.mu.Lock()
	s.finishing = append(s.finishing, w)
	s.n.mu.Unlock()
	s.n.view(func(v kv.View) {
		has := func(ino fabric.Ino) bool { return hasW(v, ino, s.id) }
		lacks := func(ino fabric.Ino) bool { return !has(ino) }
		w.granted = slices.DeleteFunc(w.granted, lacks)
		w.inherited = slices.DeleteFunc(w.inherited, lacks)
		w.dropped = slices.DeleteFunc(w.dropped, has)
	})
	return w
}

// takeGainsLocked returns the inodes on which the table must now grant W.
func (s *Session) takeGainsLocked(w *writeChanges) []fabric.Ino {
	s.finishing = slices.DeleteFunc(s.finishing, func(other *writeChanges) bool { return other == w })
	inTable := func(ino fabric.Ino) bool { return s.n.table.Has(s.id, ino)&rights.W != 0 }
	gains := append(w.granted, slices.DeleteFunc(w.inherited, inTable)...)
	slices.Sort(w.returned)
	return slices.DeleteFunc(gains, func(ino fabric.Ino) bool {
		_, returned := slices.BinarySearch(w.returned, ino)
		return returned
	})
}

// noteDroppedLocked must follow each return of W that the log has applied.
func (n *Namespace) noteDroppedLocked(id fabric.SessionID, ino fabric.Ino) {
	if s := n.sessions[id]; s != nil {
		n.neighbours.Drop(s.node, ino)
		for _, w := range s.finishing {
			w.returned = append(w.returned, ino)
		}
	}
	n.stepLocked(rights.Dropped{Session: id, Ino: ino})
}
