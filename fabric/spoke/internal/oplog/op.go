package oplog

import (
	"fmt"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/jobs"
	"github.com/spokefs/spokefs/fabric/spoke/internal/order"
)

// Op is a deferred op with what the node knows about it.
type Op struct {
	namespace.DeferredOp
	Rule     order.Rule
	LockedIn uint32         // as in journal.Record
	History  uint64         // likewise
	Version  uint64         // of its Subject afterwards, or 0
	Bytes    int            // of its record's data
	Since    fabric.Instant // when it was deferred, or recovered from the journal
	Tree     fabric.Ino     // the quota tree whose reservation its new inode came from, or 0
	Job      *jobs.Job      // nil if it is unknown
	Skip     bool           // see Log.Skip
	Record   Record         // zero unless the journal has the op

	seq        uint64 // its number in the log; Record.Seq is that in the journal
	after      Point  // the ops that must leave before it, or with it
	replacedBy uint64 // the newest op that destroys a file which it follows
	journaling journaling
	protected  bool // see Log.Push
	inherited  bool // an earlier session or process has left it
	hindered   bool // an upload may hold it up
	awaited    bool // a caller waits for it
	left       bool // the hub has it
}

// Seq returns the op's number in its log.
func (p *Op) Seq() uint64 { return p.seq }

// Late reports whether the op has outlived its session.
func (p *Op) Late() bool { return p.inherited }

// Hindered reports whether an upload may hold up the op.
func (p *Op) Hindered() bool { return p.hindered }

// Record locates an op in the journal.
type Record struct {
	Seq   uint64
	Place journal.Place
}

// journaling says whether the journal has an op.
type journaling uint8

const (
	journaled journaling = iota
	appending            // the op must not be sent yet
	refused              // only the hub can make the op last
)

// Inodes returns the inodes that the op touches or creates.
func (p *Op) Inodes() []fabric.Ino {
	all := namespace.Subjects(p.Op)
	if ino := p.Made(); ino != 0 {
		all = append(all, ino)
	}
	return all
}

// Subject returns the existing inode that the op changes, links, moves or removes, or 0.
func (p *Op) Subject() fabric.Ino {
	touched := namespace.FootprintOf(p.Op)
	if len(touched.Entries) > 0 && touched.Entries[0].Expect != nil {
		return touched.Entries[0].Expect.Ino
	}
	return touched.Inode
}

// Encode returns the op's journal record.
func (p *Op) Encode() (journal.Record, []byte) {
	step := namespace.AppendStep(nil, &p.DeferredOp)
	data := p.Rule.Append(step)
	head := journal.Record{Type: journal.Step, Len: int64(len(data)), LockedIn: p.LockedIn, History: p.History}
	head.Off = int64(len(data) - len(step))
	head.Base = p.Rule.Queue // see QueueOf
	head.At = fabric.Time(p.Version)
	return head, data
}

// QueueOf returns the queue of an op whose data is damaged. The queue 0 may have any writer's ops.
func QueueOf(r *journal.Record) uint64 { return r.Base }

// Decode returns an op of an earlier process.
func Decode(r *journal.Record, place journal.Place, data []byte) (p Op, err error) {
	p = Op{Record: Record{r.Seq, place}, Bytes: len(data), LockedIn: r.LockedIn, History: r.History, Version: uint64(r.At)}
	ruleAt := r.Len - min(max(r.Off, 0), r.Len)
	p.DeferredOp, err = namespace.DecodeStep(data[:ruleAt])
	if err == nil {
		p.Rule, err = order.DecodeRule(data[ruleAt:])
	}
	if err != nil {
		return p, fmt.Errorf("record %d: %w", r.Seq, err)
	}
	p.Open = false // a dead process has no open files
	return p, nil
}
