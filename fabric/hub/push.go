package hub

import (
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// sendPushes sends the Pushes that the table has asked for. It reads them from the state rather than from a command's
// result, so they are correct even if the command failed, was repeated or was followed by others.
func (n *Namespace) sendPushes() {
	n.mu.Lock()
	due := n.pending.pushes
	n.pending.pushes = nil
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
		n.sendLocked(e.Session, &pushes[i])
	}
}
