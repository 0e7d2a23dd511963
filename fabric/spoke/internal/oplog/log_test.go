package oplog

import (
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

const (
	dir  fabric.Ino = 1
	file fabric.Ino = 50
)

// unpublished implements Files for files that all lack their versions, and may all be promised.
type unpublished struct{}

func (unpublished) Awaited(order.Version) bool { return true }
func (unpublished) Promising(fabric.Ino) bool  { return false }
func (unpublished) Promise(_ *order.Rule, v order.Version) (namespace.Promise, bool) {
	return namespace.Promise{Ino: v.Ino, Seq: v.Seq}, true
}

func create(q *Log, in fabric.Ino, rule order.Rule) uint64 {
	step := namespace.DeferredOp{Number: 100 + q.tail(), Op: &namespace.Make{Dir: in, Name: "name"}}
	return q.Push(Op{DeferredOp: step, Rule: rule}, false)
}

// add queues a create whose journal record is ten times its number.
func add(q *Log, in fabric.Ino, rule order.Rule) uint64 {
	seq := create(q, in, rule)
	q.Journaled(&Record{Seq: 10 * seq}, 70)
	return seq
}

var followsFile = order.Rule{Follows: []order.Version{{Ino: file, Seq: 5}}}

func TestAnOpLeavesOnlyWithThePublishThatItFollows(t *testing.T) {
	q := New()
	add(q, dir, order.Rule{})
	add(q, dir, followsFile)
	add(q, dir, order.Rule{})
	for _, c := range []struct {
		name             string
		staged           Publish
		steps, publishes int
	}{
		{"another file", Publish{Op: &namespace.Publish{Ino: file + 1}, Seq: 5}, 1, 0},
		{"an older version", Publish{Op: &namespace.Publish{Ino: file}, Seq: 4}, 1, 0},
		{"another session", Publish{Op: &namespace.Publish{Ino: file}, Seq: 5, Session: 1}, 1, 0},
		{"the version", Publish{Op: &namespace.Publish{Ino: file}, Seq: 5}, 3, 1},
	} {
		q.Stage(&c.staged)
		if b := q.Longest(0, unpublished{}); len(b.Steps) != c.steps || len(b.Publishes) != c.publishes {
			t.Errorf("%s: %d ops and %d publishes, want %d and %d", c.name, len(b.Steps), len(b.Publishes), c.steps, c.publishes)
		}
	}
}

func TestAnOpWithAnUndoLogLeavesWithAPromise(t *testing.T) {
	q := New()
	add(q, dir, order.Rule{Follows: followsFile.Follows, UndoLog: 9})
	if b := q.Longest(0, unpublished{}); len(b.Steps) != 1 || len(b.Promises) != 1 || b.Promises[0].Ino != file {
		t.Errorf("got %+v", b)
	}
}

func TestOnlyRelatedRequestsWaitForAnUpload(t *testing.T) {
	q := New()
	first := add(q, dir, order.Rule{})
	waiting := add(q, dir, followsFile)
	if related, other := q.Before(dir), q.Before(dir+1); slices.Max(related) != waiting || slices.Max(other) != first {
		t.Errorf("requests wait for the ops %d and %d, want %d and %d", related, other, waiting, first)
	}
	if q.Inherit(1, 0); slices.Max(q.Before(dir+1)) != waiting {
		t.Error("a request overtakes an op of an earlier session")
	}
}

func TestAnOpIsNotSentWhileItIsBeingJournaled(t *testing.T) {
	q := New()
	seq := create(q, dir, order.Rule{})
	if b := q.Longest(0, unpublished{}); len(b.Steps) != 0 || q.Unjournaled() != seq {
		t.Fatalf("%d ops may leave, and the journal lacks op %d", len(b.Steps), q.Unjournaled())
	}
	q.Journaled(nil, 70)
	if b := q.Longest(0, unpublished{}); len(b.Steps) != 1 || q.Unjournaled() != seq || q.Lingering(0, time.Hour) != 0 {
		t.Fatalf("a refused op must leave at once, and count as missing until then: %+v", b)
	}
	if q.Pop(&Batch{Steps: Point{seq}}); q.Unjournaled() != 0 || q.Bytes() != 0 || q.LastOf(dir) != 0 {
		t.Errorf("op %d and %d bytes are left", q.Unjournaled(), q.Bytes())
	}
}

// unrelated implements Jobs for ops whose jobs have nothing to do with each other.
type unrelated struct{}

func (unrelated) Affected(*Op) bool { return false }
func (unrelated) Skipped(*Op)       {}

func skip(q *Log, seq uint64) {
	q.Skip(Loss{First: seq, Direct: func(p *Op) bool { return p.seq == seq }}, unrelated{})
}

func skipped(q *Log) (all Point) {
	for p := range q.From(0) {
		if p.Skip {
			all = append(all, p.seq)
		}
	}
	return all
}

func expect[T comparable](t *testing.T, what string, got []T, want ...T) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Errorf("%s: %v, want %v", what, got, want)
	}
}

func TestTheSkipNoteStaysOnTheFirstSkippedOp(t *testing.T) {
	q := New()
	add(q, dir, order.Rule{})
	skip(q, add(q, dir, order.Rule{}))
	add(q, dir, order.Rule{})
	expect(t, "skipped", skipped(q), 2, 3)
	for leaving, want := range [][]Note{{{20, skipNote}}, {{20, skipNote}}, {{30, skipNote}}, nil} {
		expect(t, "notes", q.Departure(&Batch{Steps: Point{1, 2, 3}[:leaving]}).Notes, want...)
	}
}

func TestAWriterOvertakesAnotherExceptOnItsInodes(t *testing.T) {
	q := New()
	alice, bob := order.Rule{Queue: 1}, order.Rule{Queue: 2}
	add(q, dir, order.Rule{Queue: 1, Follows: followsFile.Follows})
	add(q, dir+1, bob)
	add(q, dir+2, alice)
	add(q, dir+1, bob)
	add(q, dir, bob)
	b := q.Longest(0, unpublished{})
	expect(t, "the batch", b.Steps, 2, 4)
	expect(t, "an unrelated request waits for", q.Before(dir+3), 4)
	if d := q.Departure(&b); len(d.Done) > 0 || q.Queues(&b).Through != 0 {
		t.Errorf("the oldest op is still queued, so nothing is done: %+v", d)
	}
	expect(t, "notes", q.Departure(&b).Notes, Note{40, leftNote})

	restarted, ops := New(), slices.Clone(q.ops)
	ApplyNotes(ops, map[uint64][]byte{40: []byte(leftNote)})
	for _, p := range ops {
		restarted.Recover(p)
	}
	q.Pop(&b)
	for _, q := range []*Log{q, restarted} {
		q.Stage(&Publish{Op: &namespace.Publish{Ino: file}, Seq: 5})
		b = q.Longest(0, unpublished{})
		expect(t, "the batch after the upload", b.Steps, 1, 3, 5)
		if done, through := len(q.Departure(&b).Done), q.Queues(&b).Through; done != 5 || through != 104 {
			t.Errorf("%d records are done, and the ops through %d", done, through)
		}
	}
}

func push(q *Log, p Op) uint64 {
	p.Number = 100 + q.tail()
	seq := q.Push(p, false)
	q.Journaled(&Record{Seq: 10 * seq}, 70)
	return seq
}

func removal(ino fabric.Ino) namespace.DeferredOp {
	return namespace.DeferredOp{Op: &namespace.Remove{Dir: dir, Name: "name", Expect: namespace.Expect{Ino: ino}}}
}

func TestWhatIsSkippedWithAnOp(t *testing.T) {
	q := New()
	alice, bob, other := order.Rule{Queue: 1}, order.Rule{Queue: 2}, &jobs.Job{}
	lost := add(q, dir, alice)
	add(q, dir, bob)
	push(q, Op{Op: &namespace.Make{Dir: dir, Name: "name"}, Rule: alice, Job: other})
	push(q, Op{DeferredOp: removal(file), Rule: alice, Job: other})
	unknownJob := add(q, dir, alice)
	inLostDir := add(q, q.queued(lost).Made(), bob)
	skip(q, lost)
	expect(t, "skipped", skipped(q), lost, unknownJob, inLostDir)
}

// published implements Files for files of which only one lacks its version.
type published struct {
	unpublished
	except fabric.Ino
}

func (p published) Awaited(v order.Version) bool { return v.Ino == p.except }

func TestAReplacedVersionLeavesOnlyWithItsReplacement(t *testing.T) {
	q := New()
	follower := add(q, dir, order.Rule{Queue: 1, Follows: followsFile.Follows})
	replacement := Op{DeferredOp: removal(file), Rule: order.Rule{Queue: 1, Follows: []order.Version{{Ino: file + 1, Seq: 6}}}}
	expect(t, "before a prompt replacement", q.MustLeaveBefore(&replacement, true))
	late := replacement
	late.Since = late.Since.Add(order.Lag)
	expect(t, "before a late one", q.MustLeaveBefore(&late, true), follower)

	seq := push(q, replacement)
	expect(t, "during the upload", q.Longest(0, published{except: file + 1}).Steps)
	expect(t, "after it", q.Longest(0, published{}).Steps, follower, seq)
	skip(q, seq)
	expect(t, "skipped", skipped(q), follower, seq)
}
