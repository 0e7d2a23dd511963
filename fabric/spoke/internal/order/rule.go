package order

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// Rule says what a deferred op follows. The journal keeps it after the op, as in docs/internals/formats/journal.md.
type Rule struct {
	// Queue is the writer's ID, or 0 if an earlier release has journaled the op without one.
	Queue uint64
	// UndoLog is the writer's ID if the op only needs promises of the versions. If it is 0, the op waits for their publishes.
	UndoLog uint64
	Hold    time.Duration // of the promises' dirty markers
	Follows []Version
}

// Waits reports whether the op may have to wait for an upload.
func (r *Rule) Waits() bool { return r.UndoLog == 0 && len(r.Follows) > 0 }

// Version 2 adds the queue.
const ruleVersion = 2

// Append encodes the rule. The empty rule takes no bytes.
func (r *Rule) Append(dst []byte) []byte {
	if r.Queue == 0 && r.UndoLog == 0 && len(r.Follows) == 0 {
		return dst
	}
	numbers := []uint64{ruleVersion, r.Queue}
	if r.Queue == 0 { // earlier releases can read this
		numbers = []uint64{1}
	}
	numbers = append(numbers, r.UndoLog, uint64(r.Hold))
	for _, v := range r.Follows {
		numbers = append(numbers, uint64(v.Ino), v.Seq)
	}
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

var errRule = errors.New("the order rule is damaged, or from a newer release")

// DecodeRule is the reverse of Append, except that the versions lack their Bytes.
func DecodeRule(p []byte) (Rule, error) {
	if len(p) == 0 {
		return Rule{}, nil
	}
	var numbers []uint64
	for len(p) > 0 {
		n, size := binary.Uvarint(p)
		if size <= 0 {
			return Rule{}, errRule
		}
		numbers = append(numbers, n)
		p = p[size:]
	}
	if numbers[0] == 1 {
		numbers = slices.Concat([]uint64{ruleVersion, 0}, numbers[1:])
	}
	if len(numbers) < 4 || len(numbers)%2 == 1 || numbers[0] != ruleVersion {
		return Rule{}, errRule
	}
	r := Rule{Queue: numbers[1], UndoLog: numbers[2], Hold: time.Duration(numbers[3])}
	for i := 4; i < len(numbers); i += 2 {
		r.Follows = append(r.Follows, Version{Ino: fabric.Ino(numbers[i]), Seq: numbers[i+1]})
	}
	return r, nil
}
