package namespace

import (
	"bytes"
	"iter"
	"slices"

	"github.com/spokefs/spokefs/fabric/kv"
)

// ReadingAhead returns a view that is faster for a walk through many inodes. Files of one directory usually have
// neighbouring numbers, and a scan costs far less than a search for each record. The result may miss later
// changes to v, so it is right only for records that do not change, such as those of a snapshot. It is read-only and not safe
// for concurrent use.
func ReadingAhead(v kv.View) kv.View {
	if past, ok := v.(*snapshotRouter); ok { // runs must be of the stored records, which lie below it
		return WithPast(ReadingAhead(past.View))
	}
	return &aheadView{View: v, runs: map[[2]byte]*recordRun{}}
}

// aheadView keeps one run of records for each kind of tree record, and one for the snapshots' copies of each kind.
type aheadView struct {
	kv.View
	runs map[[2]byte]*recordRun
}

// recordRun is all records with from <= key < to.
type recordRun struct {
	from, to     []byte
	keys, values [][]byte
	uses         int // searches that it has saved

	// In a random order, runs save nothing, and a Get is cheaper than a scan because the store's Bloom filters help it.
	pause  int // how many searches go straight to the store before the next run is read; it grows with each unused run
	paused int // how many have done so
}

const (
	maxRun   = 256 // records
	maxPause = 32  // searches
)

// runAt returns a run that covers a key, or nil if the key is not worth one.
func (v *aheadView) runAt(key []byte) *recordRun {
	// A run stays within 256 inodes or one directory's names, so that it does not pass the deleted records of others.
	shared := 8
	switch {
	case len(key) <= shared:
		return nil
	case key[0] == keyKept, key[0] == keyDentry:
		shared++
	case !ofTree(key[0]):
		return nil
	}
	r := v.runs[[2]byte(key)]
	switch {
	case r == nil:
		r = &recordRun{}
		v.runs[[2]byte(key)] = r
	case bytes.Compare(r.from, key) <= 0 && bytes.Compare(key, r.to) < 0:
		r.uses++
		return r
	case r.uses > 0:
		r.pause = 0
	case r.paused < r.pause:
		r.paused++
		return nil
	default:
		r.pause = min(2*r.pause+1, maxPause)
	}
	r.read(v.View, key, after(key[:shared]))
	return r
}

// read replaces the run. Its length follows the use of the last one, so that a random order reads little in vain.
func (r *recordRun) read(v kv.View, from, to []byte) {
	length := min(2+4*r.uses, maxRun)
	*r = recordRun{from: slices.Clone(from), to: to, keys: r.keys[:0], values: r.values[:0], pause: r.pause}
	for key, value := range v.Scan(from, to) {
		if len(r.keys) == length {
			r.to = slices.Clone(key)
			return
		}
		both := slices.Concat(key, value)
		r.keys = append(r.keys, both[:len(key):len(key)])
		r.values = append(r.values, slices.Clip(both[len(key):]))
	}
}

// Get implements kv.View.
func (v *aheadView) Get(key []byte) ([]byte, bool) {
	r := v.runAt(key)
	if r == nil {
		return v.View.Get(key)
	}
	if i, found := slices.BinarySearchFunc(r.keys, key, bytes.Compare); found {
		return r.values[i], true
	}
	return nil, false
}

// Scan implements kv.View. It saves the searches for a snapshot's copy that would find nothing, as most do.
func (v *aheadView) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	if len(from) == 0 || from[0] != keyKept || to == nil {
		return v.View.Scan(from, to)
	}
	if r := v.runAt(from); r != nil && bytes.Compare(to, r.to) <= 0 {
		if i, _ := slices.BinarySearchFunc(r.keys, from, bytes.Compare); i == len(r.keys) || bytes.Compare(r.keys[i], to) >= 0 {
			return func(func([]byte, []byte) bool) {}
		}
	}
	return v.View.Scan(from, to)
}
