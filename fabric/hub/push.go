package hub

import (
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// push sends the Pushes that the table has asked for. They are read from the state and not from a
// command's result, so they are right whether it failed, came twice, or has been followed by others.
func (n *Namespace) push() {
	n.mu.Lock()
	due := n.chores.pushes
	n.chores.pushes = nil
	n.mu.Unlock()
	if len(due) == 0 {
		return
	}
	pushes := make([]rights.Push, len(due))
	n.view(func(v kv.View) {
		for i, e := range due {
			p := rights.Push{Ino: e.Ino, Change: e.Change, Term: e.Term}
			p.Dir, _ = namespace.GetAttr(v, e.Ino)
			for _, name := range e.Names {
				ino, cookie, _ := namespace.GetDentry(v, e.Ino, name)
				p.Entries = append(p.Entries, rights.Dentry{Name: name, Ino: ino, Cookie: cookie})
			}
			pushes[i] = p
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, e := range due {
		n.send(e.Session, &pushes[i])
	}
}
