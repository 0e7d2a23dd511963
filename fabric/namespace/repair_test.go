package namespace

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// TestSimRepair damages a random tree in random ways. Repairs, each proposed twice, make it clean, and
// no inode that was left is lost.
func TestSimRepair(t *testing.T) {
	seeds(t, 200, func(t *testing.T, seed uint64) {
		rng, w := rand.New(rand.NewPCG(seed, 76)), &tree{slots: newSlots(t)}
		dirs, inos := []fabric.Ino{fabric.RootIno}, []fabric.Ino{}
		for _, name := range "abcdefghijkl" {
			o := &Make{Dir: dirs[rng.IntN(len(dirs))], Name: string(name), Spec: fabric.NodeSpec{Type: fabric.TypeDir}}
			if rng.IntN(2) == 0 {
				o.Spec.Type, o.Content = fabric.TypeFile, Content{Size: 2, Used: 2, Inline: []byte("hi")}
			}
			if inos = append(inos, w.do(o).Attr.Ino); o.Spec.Type == fabric.TypeDir {
				dirs = append(dirs, inos[len(inos)-1])
			}
		}
		for n := rng.IntN(6); n > 0 || len(Check(&w.v)) == 0; n-- {
			w.damage(rng, inos[rng.IntN(len(inos))])
		}
		sameWithScratch(t, &w.v)
		left := map[fabric.Ino]bool{}
		for _, ino := range inos {
			if has(&w.v, inoKey(keyInode, ino)) {
				left[ino] = true
			}
		}
		for range 16 {
			for _, p := range Repairable(Check(&w.v)) {
				p.Repair.Serial = Repairs(&w.v) + 1
				w.hub(p.Repair, p.Repair)
			}
		}
		if problems := Check(&w.v); len(problems) > 0 {
			t.Fatalf("left: %+v", problems)
		}
		if paths := Paths(&w.v, left); len(paths) != len(left) {
			t.Errorf("of %v only these have a name: %v", left, paths)
		}
	})
}

// sameWithScratch checks that a check with room for three inodes finds the same, and leaves nothing in its scratch view.
func sameWithScratch(t *testing.T, v kv.View) {
	scratch := &kv.Mem{}
	scratch.Set(inoKey(keyTallied, fabric.RootIno+1), bytes.Repeat([]byte{7}, 16)) // of an interrupted check
	if got, want := check(v, scratch, 3), Check(v); !reflect.DeepEqual(got, want) {
		t.Errorf("with a scratch view:\n got %+v\nwant %+v", got, want)
	}
	for k := range scratch.Scan(nil, nil) {
		t.Errorf("the scratch view still has %q", k)
	}
}

// damage does one wrong thing to an inode, or to some entry.
func (w *tree) damage(rng *rand.Rand, ino fabric.Ino) {
	m := &machine{v: &w.v}
	var entries [][]byte
	for k := range w.v.Scan([]byte{keyCookie}, []byte{keyDentry + 1}) {
		entries = append(entries, append([]byte(nil), k...))
	}
	entry := entries[rng.IntN(len(entries))]
	n, ok := getNode(&w.v, ino)
	if !ok {
		return
	}
	switch rng.IntN(9) {
	case 0:
		w.v.Delete(entry)
	case 1:
		w.v.Set(entry, []byte("junk"))
	case 2: // second names, cycles
		w.v.Set(entry, binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, uint64(ino)), 1000))
	case 3:
		w.v.Delete(inoKey(keyInode, ino))
		return
	case 4:
		w.v.Delete(inoKey(keyInline, ino))
	case 5:
		m.pinOrphan(fabric.SessionID{9}, ino)
	case 6:
		n.Nlink = rng.Uint32N(5)
	case 7:
		n.Parent++
	case 8:
		n.Size++
	}
	m.put(n)
}

func TestARepairThatWasOvertakenChangesNothing(t *testing.T) {
	w := &tree{slots: newSlots(t)}
	root, _ := getNode(&w.v, fabric.RootIno)
	root.Nlink = 7
	(&machine{v: &w.v}).put(root)
	repair := Check(&w.v)[0].Repair
	repair.Serial = 1
	w.do(mkdir("meanwhile"))
	before := w.dump()
	if code := w.hub(repair).Ops[0].Code; code != fabric.Precondition || w.dump() != before {
		t.Errorf("%v: %v", repair, code)
	}
}
