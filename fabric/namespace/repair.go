package namespace

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// LostAndFound is the directory in the root where inodes that have lost their name get one.
const LostAndFound = "lost+found"

// Fix is a kind of Repair. Check's findings of a later kind are reliable only after the earlier kinds are repaired.
type Fix uint8

// The fixes. None removes an inode or content. The values are part of the log's format.
const (
	FixDropEntry  Fix = iota + 1 // remove Name from directory Ino if it still refers to inode Value
	FixDropCookie                // remove cookie Value of directory Ino if no entry has it
	FixNewCookie                 // give Name in directory Ino a new cookie
	FixHolds                     // remove the invalid orphan pins of Ino
	FixReconnect                 // link Ino into LostAndFound
	FixParent                    // set the parent of Ino to Value
	FixNlink                     // set the link count of Ino to Value
	FixSize                      // set the size of Ino to Value
	FixCounts                    // add Bytes and Inodes to the usage of quota Ino, or of the namespace if 0
)

// Repair repairs one Problem. It fails with Precondition if the state is no longer as Check saw it.
type Repair struct {
	Serial        uint64 // Repairs() + 1, so that a repeated proposal has one effect
	Fix           Fix
	Ino           fabric.Ino
	Iver          uint64 // the version that Ino must still have, for FixReconnect to FixSize
	Name          string
	Value         uint64
	Bytes, Inodes int64
}

// String says what it does, in the past tense.
func (o *Repair) String() string {
	switch o.Fix {
	case FixDropEntry:
		return fmt.Sprintf("removed entry %q of directory %#x", o.Name, uint64(o.Ino))
	case FixDropCookie:
		return "removed the cookie"
	case FixNewCookie:
		return "gave it a new cookie"
	case FixHolds:
		return "ended the hold"
	case FixReconnect:
		return fmt.Sprintf("linked it as /%s/%x", LostAndFound, uint64(o.Ino))
	case FixParent:
		return fmt.Sprintf("set the parent to %#x", o.Value)
	case FixNlink:
		return fmt.Sprint("set nlink to ", o.Value)
	case FixSize:
		return fmt.Sprint("set the size to ", o.Value)
	}
	return fmt.Sprintf("counted %+d inodes and %+d bytes", o.Inodes, o.Bytes)
}

// Repairs returns how many repairs have been made in the namespace.
func Repairs(v kv.View) uint64 {
	n, _ := load(v, []byte{keyRepairs}, (*reader).uint)
	return n
}

// Repairable returns the problems to repair before the next Check, which are those with the earliest Fix.
func Repairable(all []Problem) []Problem {
	all = slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return p.Repair == nil })
	if len(all) == 0 {
		return nil
	}
	first := slices.MinFunc(all, func(a, b Problem) int { return cmp.Compare(a.Repair.Fix, b.Repair.Fix) })
	return slices.DeleteFunc(all, func(p Problem) bool { return p.Repair.Fix != first.Repair.Fix })
}

func (m *machine) repair(o *Repair) OpResult {
	switch made := Repairs(m.v); {
	case o.Serial == made && made > 0:
		return OpResult{}
	case o.Serial != made+1 || !m.fix(o):
		return OpResult{Code: fabric.Precondition}
	}
	save(m.v, []byte{keyRepairs}, func(w *writer) { w.uint(o.Serial) })
	return OpResult{}
}

// fix applies a repair. If it reports false, it has changed nothing.
func (m *machine) fix(o *Repair) bool {
	switch o.Fix {
	case FixDropEntry, FixDropCookie, FixNewCookie:
		return m.fixEntry(o)
	case FixHolds:
		m.fixHolds(o.Ino)
	case FixCounts:
		if o.Ino == 0 {
			m.charge(0, o.Bytes, o.Inodes)
		} else {
			m.count(o.Ino, o.Bytes, o.Inodes)
		}
	default:
		return m.fixInode(o)
	}
	return true
}

func (m *machine) fixEntry(o *Repair) bool {
	dir, there := getNode(m.v, o.Ino)
	ino, cookie, _ := GetDentry(m.v, o.Ino, o.Name)
	back, _ := m.v.Get(cookieKey(o.Ino, cookie))
	paired := string(back) == o.Name
	switch {
	case o.Fix == FixDropEntry && ino == fabric.Ino(o.Value):
		m.v.Delete(dentryKey(o.Ino, o.Name))
		if paired {
			m.v.Delete(cookieKey(o.Ino, cookie))
		}
	case o.Fix == FixDropCookie && (ino == 0 || cookie != fabric.Cookie(o.Value)):
		m.v.Delete(cookieKey(o.Ino, fabric.Cookie(o.Value)))
	case o.Fix == FixNewCookie && there && ino != 0 && !paired:
		m.bind(dir, o.Name, ino)
	default:
		return false
	}
	if there {
		m.changed(dir, &fabric.Change{})
	}
	return true
}

func (m *machine) fixHolds(ino fabric.Ino) {
	a, ok := GetAttr(m.v, ino)
	var good []fabric.SessionID
	for _, id := range pinHolders(m.v, ino) {
		if ok && a.Nlink == 0 && mayHold(m.v, id) {
			good = append(good, id)
		}
	}
	m.unpinAll(ino)
	for _, id := range good {
		m.pinOrphan(id, ino)
	}
}

func (m *machine) fixInode(o *Repair) bool {
	n, ok := getNode(m.v, o.Ino)
	if !ok || n.Iver != o.Iver {
		return false
	}
	switch o.Fix {
	case FixReconnect:
		if !m.reconnect(n) {
			return false
		}
	case FixParent:
		n.Parent = fabric.Ino(o.Value)
	case FixNlink:
		n.Nlink = uint32(o.Value)
	case FixSize:
		n.Size = int64(o.Value)
		m.charge(n.Tree, min(n.Size-n.Used, 0), 0)
		if n.Used = min(n.Used, n.Size); n.Size == 0 && n.Content.Inline != nil {
			m.v.Set(inoKey(keyInline, n.Ino), nil) // it may be gone
		}
	default:
		return false
	}
	m.touch(n)
	m.put(n)
	return true
}

// reconnect links n into LostAndFound, which must belong to root because nobody knows who was allowed to reach n.
func (m *machine) reconnect(n *node) bool {
	root, ok := getNode(m.v, fabric.RootIno)
	if !ok {
		return false
	}
	dir, _, ok := m.child(root, LostAndFound)
	if !ok {
		dir = m.newNode(&Make{Spec: fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700}}, root)
		m.bind(root, LostAndFound, dir.Ino)
		root.Nlink++
		m.changed(root, &fabric.Change{})
	}
	name := fmt.Sprintf("%x", uint64(n.Ino))
	if dir.Type != fabric.TypeDir || dir.UID != 0 || has(m.v, dentryKey(dir.Ino, name)) {
		return false
	}
	m.bind(dir, name, n.Ino)
	if n.Type == fabric.TypeDir {
		n.Parent = dir.Ino
		dir.Nlink++
	} else {
		n.Nlink = 1
	}
	m.changed(dir, &fabric.Change{})
	return true
}

func (*Repair) opcode() Opcode { return opRepair }

func (o *Repair) put(w *writer) {
	w.uint(o.Serial)
	w.u8(uint8(o.Fix))
	w.uint(uint64(o.Ino))
	w.uint(o.Iver)
	w.str(o.Name)
	w.uint(o.Value)
	w.int(o.Bytes)
	w.int(o.Inodes)
}

func (o *Repair) get(r *reader) {
	*o = Repair{r.uint(), Fix(r.u8()), fabric.Ino(r.uint()), r.uint(), r.str(), r.uint(), r.int(), r.int()}
}
