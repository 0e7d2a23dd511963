package accesslog

import (
	"hash/maphash"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	// An access that repeats one of the last minute is left out, unless it changes a name. NFS has no open, and would
	// otherwise give an entry for each burst of reads.
	repeatTime = time.Minute
	maxRepeats = 1 << 17
	// maxFlood is how many refusals of unknown callers are recorded in a minute.
	maxFlood = 1000
	// A run may close up to burst batches as soon as they have an entry, and then one every batchEvery. So entries
	// appear at once on a quiet node, and a busy one makes few objects.
	burst, batchEvery = 30, 10 * time.Second
)

// event is an access and its time.
type event struct {
	fabric.Access
	at time.Time
}

// repeat is what makes two accesses the same.
type repeat struct {
	origin                        fabric.Origin
	portal, action, path, refused string
	ino                           fabric.Ino
}

// builder turns the events of one run into batches. It has no clock, and does no I/O.
type builder struct {
	header
	// emit takes a batch. If it has no room, the batch's entries are counted as lost.
	emit func(batch []byte, last bool) (kept bool)

	lines   []byte
	entries int64
	closed  time.Time // when the previous batch was
	budget  time.Time // the time up to which closing batches has been paid for

	lost       int64 // entries that no batch has stated as lost yet
	lostSince  time.Time
	lostReason string

	flood      int // refusals of unknown callers
	floodSince time.Time

	seed    maphash.Seed
	repeats map[uint64]int64 // when each was last recorded, in ns since 1970
}

func newBuilder(run uint64, emit func([]byte, bool) bool) *builder {
	return &builder{Run: run, emit: emit, seed: maphash.MakeSeed(), repeats: map[uint64]int64{}}
}

func (b *builder) add(e *event) {
	if b.isRepeat(e) || b.isFlood(e) {
		return
	}
	if b.entries > 0 && (len(b.lines) >= fullBatch || e.at.Sub(b.From).Abs() > maxSpan/2) {
		b.close(e.at, false)
	}
	entry := admin.AccessEntry{Time: e.at.UTC(), Portal: e.Portal, Action: e.Action,
		Inode: uint64(e.Ino), Refused: e.Refused, Uncertain: e.Uncertain}
	if o := e.Origin; o != nil {
		entry.Protocol, entry.User, entry.UID = o.Protocol, o.User, &o.UID
		if o.Client.IsValid() {
			entry.Client = o.Client.Unmap().String()
		}
	}
	if e.Action == fabric.ActionGap {
		entry.Refused, entry.Reason, entry.Until = "", e.Refused, entry.Time.Add(repeatTime)
	}
	setPaths(&entry, e.Path, e.To)
	if b.entries == 0 || e.at.Before(b.From) {
		b.From = e.at
	}
	if b.entries == 0 || e.at.After(b.Until) {
		b.Until = e.at
	}
	b.entries++
	b.lines = appendLine(b.lines, &entry)
}

func (b *builder) isRepeat(e *event) bool {
	changesName := e.Action == fabric.ActionCreate || e.Action == fabric.ActionDelete ||
		e.Action == fabric.ActionRename || e.Action == fabric.ActionLink
	if changesName && e.Refused == "" {
		return false
	}
	r := repeat{portal: e.Portal, action: e.Action, path: e.Path + "\x00" + e.To, refused: e.Refused}
	if e.Origin != nil {
		r.origin = *e.Origin
	}
	if e.Refused == "" { // a front end may report a refusal again, without the inode
		r.ino = e.Ino
	}
	key, now := maphash.Comparable(b.seed, r), e.at.UnixNano()
	if last, ok := b.repeats[key]; ok && now >= last && now-last < int64(repeatTime) {
		return true
	}
	if len(b.repeats) >= maxRepeats {
		clear(b.repeats)
	}
	b.repeats[key] = now
	return false
}

// isFlood limits the refusals that anybody who can reach the node can cause, so that they leave room for other entries.
func (b *builder) isFlood(e *event) bool {
	anonymous := e.Origin != nil && e.Origin.User == "" && (e.Origin.Protocol == "s3" || e.Action == fabric.ActionConnect)
	if e.Refused == "" || !anonymous {
		return false
	}
	if e.at.Sub(b.floodSince).Abs() > time.Minute {
		b.floodSince, b.flood = e.at, 0
	}
	if b.flood++; b.flood > maxFlood {
		b.lose(1, e.at, "there were too many refusals of unknown callers")
	}
	return b.flood > maxFlood
}

// lose notes entries that will not be recorded.
func (b *builder) lose(n int64, since time.Time, reason string) {
	if b.lost == 0 {
		b.lostSince, b.lostReason = since, reason
	}
	b.lost += n
}

// tick closes the batch if it is due.
func (b *builder) tick(now time.Time) {
	if b.closed.After(now) { // the clock was set back
		b.closed, b.budget = time.Time{}, time.Time{}
	}
	if waiting := b.entries > 0 || b.lost > 0; waiting && !b.budget.After(now) || now.Sub(b.closed) >= heartbeat {
		b.close(now, false)
	}
}

// close emits the batch, with a gap for what was lost before it.
func (b *builder) close(now time.Time, last bool) {
	if b.entries == 0 {
		b.From, b.Until = now, now
	}
	if b.lost > 0 {
		b.lines = appendLine(b.lines,
			&admin.AccessEntry{Time: b.lostSince.UTC(), Until: b.Until.UTC(), Action: fabric.ActionGap, Reason: b.lostReason, Lost: b.lost})
	}
	if b.Last = last; b.emit(encodeBatch(b.header, b.lines), last) {
		b.Seq, b.lost = b.Seq+1, 0
	} else if b.entries > 0 {
		b.lose(b.entries, b.From, "the node had no room for more unsent entries")
	}
	if floor := now.Add(-burst * batchEvery); b.budget.Before(floor) {
		b.budget = floor
	}
	if b.budget = b.budget.Add(batchEvery); b.budget.After(now.Add(batchEvery)) { // full batches must not run up a debt
		b.budget = now.Add(batchEvery)
	}
	b.lines, b.entries, b.closed = b.lines[:0], 0, now
}
