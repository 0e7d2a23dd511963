package pack

import "slices"

// allowance bounds the bytes read from the bucket that nobody has asked for. It grows by a share of the
// bytes wanted, and bytes that were read ahead are refunded when somebody does ask for them. So readers
// that go in order get ever larger GETs, and readers that do not waste at most that share.
type allowance struct {
	balance int64
	share   int64 // divisor of the bytes wanted
	most    int64 // bounds what a phase of sequential reads saves up for a later one to waste
}

// Together these let the Store read 1.25 times the bytes wanted, plus the opening balances and
// one overdraft of at most a pack.
var (
	chunkAllowance = allowance{balance: 1 << 20, share: 5, most: 32 << 20}
	tailAllowance  = allowance{balance: 256 << 10, share: 20, most: 4 << 20}
)

func (a *allowance) earn(wanted int64) { a.refund(wanted / a.share) }

func (a *allowance) refund(n int64) { a.balance = min(a.balance+n, a.most) }

// spend takes up to n bytes and returns how many it got.
func (a *allowance) spend(n int64) int64 {
	n = max(min(n, a.balance), 0)
	a.balance -= n
	return n
}

// spendAll takes n bytes or none, and reports which.
func (a *allowance) spendAll(n int64) bool { return n <= a.balance && a.spend(n) == n }

const (
	// maxTail is the most bytes after a node that come with it: more than all nodes and the index of a pack.
	maxTail = 2 << 20
	// inOrder is after how many small reads in order the Store reads ahead: somebody is going through
	// the files of a directory.
	inOrder = 4
	// minAhead and aheadFactor size the read-ahead: so many times what the stream has read so far.
	minAhead    = 256 << 10
	aheadFactor = 8

	maxPacks          = 1024 // whose streams are remembered
	maxStreams        = 4    // per pack
	maxStreamsLeaving = 8
)

// stream is a series of reads that go through one pack in order.
type stream struct {
	end     int64
	bytes   int64
	reads   int
	resumed bool // it continues a stream of another pack
	long    bool // it has read half of the pack
}

// streams finds the readers that go through packs in order. Store.readMu guards it.
type streams struct {
	byPack map[string][]*stream // most recent last
	// leaving counts long streams that have not yet been seen to continue in another pack. The Store
	// cannot know which pack that will be, so it takes the next one that is read for the first time. That read may be
	// anywhere in the pack, because a reader's concurrent requests overtake each other.
	leaving int
}

// note records a read of n bytes at off in a pack, and returns its stream. gap is how far apart two
// reads of one stream may lie.
func (t *streams) note(l Location, off, n, gap int64) *stream {
	if t.byPack == nil || len(t.byPack) >= maxPacks {
		t.byPack = map[string][]*stream{}
	}
	list := t.byPack[l.Key]
	var st *stream
	if n >= minAhead {
		gap += 4 * n // the large, concurrent requests of a fast reader overtake each other
	}
	for _, old := range list {
		if slack := max(gap, old.bytes/2); off >= old.end-slack && off <= old.end+slack && (off >= old.end || old.bytes >= minAhead) {
			st = old
		}
	}
	if st == nil {
		st = &stream{}
		if len(list) == 0 && t.leaving > 0 {
			t.leaving--
			st.resumed = true
		}
		t.byPack[l.Key] = append(list[max(len(list)-maxStreams+1, 0):], st)
	}
	st.end, st.bytes, st.reads = max(st.end, off+n), st.bytes+n, st.reads+1
	if !st.long && st.bytes >= max(l.Size/2, 4<<20) {
		st.long = true
		t.leaving = min(t.leaving+1, maxStreamsLeaving)
	}
	return st
}

// isStreamed reports whether somebody is going through a pack in order. Such a reader's requests overtake each other, so some
// look scattered.
func (t *streams) isStreamed(key string) bool {
	return slices.ContainsFunc(t.byPack[key], func(st *stream) bool { return st.reads >= inOrder && st.bytes > maxScatteredRead })
}

// window returns how many bytes are worth reading ahead of the stream in a pack of the given size.
func (st *stream) window(size, whole int64) int64 {
	switch {
	case st.resumed:
		return size
	case st.reads >= inOrder || st.bytes >= whole:
		return max(aheadFactor*st.bytes, minAhead)
	}
	return 0
}
