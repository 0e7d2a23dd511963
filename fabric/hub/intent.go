package hub

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// unlinked is an inode that loses a name, and the field of the op that receives its holders.
type unlinked struct {
	ino     fabric.Ino
	holders *[]fabric.SessionID
}

// intentSet collects the intents of a command.
type intentSet struct {
	ops     []namespace.Op // the whole command
	s       *Session
	v       kv.View
	list    []rights.Intent // in any order, and possibly several for one inode
	victims []unlinked
	made    []fabric.Ino // by deferred ops of this command
}

// intentsOf returns the intents of ops merged with those in more, one for each inode and sorted, and the inodes that lose a name. It
// also fills in the inodes that the ops expect their names to refer to.
func (s *Session) intentsOf(ops []namespace.Op, more ...rights.Intent) ([]rights.Intent, []unlinked) {
	m := intentSet{s: s, ops: ops, list: more}
	s.n.view(func(v kv.View) {
		m.v = v
		for _, op := range ops {
			m.addOp(op)
		}
	})
	slices.SortFunc(m.list, func(a, b rights.Intent) int { return cmp.Compare(a.Ino, b.Ino) })
	out := m.list[:0]
	for _, x := range m.list {
		if k := len(out); k > 0 && out[k-1].Ino == x.Ino {
			out[k-1] = out[k-1].With(x)
			continue
		}
		out = append(out, x)
	}
	return out, m.victims
}

func (m *intentSet) addOp(op namespace.Op) {
	switch op := op.(type) {
	case *namespace.Reintegrate:
		m.addDeferred(op)
	case *namespace.Ordered:
		for _, p := range op.Promises {
			m.addContent(p.Ino)
		}
		if slices.ContainsFunc(op.Steps, func(s namespace.StepOrder) bool { return s.Skip }) {
			m.addParkDir()
		}
	}
	f := namespace.FootprintOf(op)
	var last fabric.Ino
	for _, e := range f.Entries {
		m.addEntry(e.Dir, e.Name)
		if e.Expect != nil {
			last, _, _ = namespace.GetDentry(m.v, e.Dir, e.Name)
			*e.Expect = namespace.Expect{Ino: last}
			m.addInode(last)
		}
	}
	if f.Holders != nil {
		m.addUnlinked(last, f.Holders)
	}
	m.addInode(f.Inode)
	if f.Content != 0 {
		m.addContent(f.Content)
	}
}

// addEntry adds an intent on one name of a directory. An invalid name is not passed on to other nodes.
func (m *intentSet) addEntry(dir fabric.Ino, name string) {
	intent := rights.Intent{Ino: dir, Dir: true}
	if fabric.CheckName(name) == fabric.OK && name != fabric.SnapshotDir {
		intent.Names = []string{strings.Clone(name)} // it outlives the call
	}
	m.list = append(m.list, intent)
}

func (m *intentSet) addInode(ino fabric.Ino) {
	if ino != 0 {
		m.list = append(m.list, rights.Intent{Ino: ino})
	}
}

// addContent adds an intent on a file, unless no other session can have a right on it: this session has W, or the
// command creates the file.
func (m *intentSet) addContent(ino fabric.Ino) {
	if !hasW(m.v, ino, m.s.id) && !slices.Contains(m.made, ino) {
		m.addInode(ino)
	}
}

func (m *intentSet) addUnlinked(ino fabric.Ino, holders *[]fabric.SessionID) {
	*holders = nil
	if ino != 0 {
		m.addInode(ino)
		m.victims = append(m.victims, unlinked{ino, holders})
	}
}

// addDeferred adds intents for what a Reintegrate touches without W. Unless the node has lost its session that is
// nothing, so the command waits for nobody. It must not, because recalls wait for it.
func (m *intentSet) addDeferred(op *namespace.Reintegrate) {
	applied := namespace.StepApplied(m.v, m.s.node, m.ops)
	before := len(m.list)
	owned := map[fabric.Ino]bool{0: true}
	for i := range op.Steps {
		step := &op.Steps[i]
		if applied(i, step) {
			continue
		}
		owned[step.Made()] = true
		m.made = append(m.made, step.Made())
		for _, ino := range namespace.Subjects(step.Op) {
			owned[ino] = owned[ino] || hasW(m.v, ino, m.s.id)
			if !owned[ino] {
				m.addInode(ino)
			}
		}
		victim := step.Target()
		if owned[victim] {
			victim = 0
		}
		if holders := namespace.FootprintOf(step.Op).Holders; holders != nil {
			m.addUnlinked(victim, holders)
		}
	}
	if len(m.list) > before { // a name may have to be parked
		m.addParkDir()
	}
}

func (m *intentSet) addParkDir() {
	parked, _ := namespace.ParkDir(m.v)
	m.addInode(parked)
	m.addInode(fabric.RootIno)
}
