package namespace

import (
	"encoding/binary"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
)

// tally is what the entries say of one inode.
type tally struct {
	names uint32     // its entries
	subs  uint32     // its subdirectories
	up    fabric.Ino // where a directory's entry is, or 0
}

// maxTallies is how many tallies stay in memory, in about 20 MB.
const maxTallies = 1 << 18

// keyTallied begins their keys in a scratch view, which they share with package collect.
const keyTallied = 'f'

// tallies has a tally for each inode. Beyond limit they move to scratch, unless that is nil.
type tallies struct {
	recent  map[fabric.Ino]tally
	limit   int
	scratch kv.View
	spilled bool
}

func (ts *tallies) get(ino fabric.Ino) tally {
	t, ok := ts.recent[ino]
	if ok || !ts.spilled {
		return t
	}
	p, ok := ts.scratch.Get(inoKey(keyTallied, ino))
	if !ok {
		return tally{}
	}
	return tally{binary.BigEndian.Uint32(p), binary.BigEndian.Uint32(p[4:]), fabric.Ino(number(p[8:]))}
}

func (ts *tallies) set(ino fabric.Ino, t tally) {
	ts.recent[ino] = t
	if ts.scratch == nil || len(ts.recent) < ts.limit {
		return
	}
	if !ts.spilled {
		ts.clearScratch() // a check that was interrupted may have left some
		ts.spilled = true
	}
	var p []byte
	for _, ino := range slices.Sorted(maps.Keys(ts.recent)) {
		t := ts.recent[ino]
		p = binary.BigEndian.AppendUint32(p[:0], t.names)
		p = binary.BigEndian.AppendUint32(p, t.subs)
		p = binary.BigEndian.AppendUint64(p, uint64(t.up))
		ts.scratch.Set(inoKey(keyTallied, ino), p)
	}
	clear(ts.recent)
}

func (ts *tallies) clearScratch() { ts.scratch.DeleteRange([]byte{keyTallied}, []byte{keyTallied + 1}) }
