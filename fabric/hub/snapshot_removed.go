package hub

import (
	"context"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// Nodes keep their rights on the inodes of a removed snapshot for a while, so that open files stay readable. They lose them
// before another snapshot gets the same number, and with it the same inode numbers.

// removedSnapshotGrace is how long they keep them at most.
const removedSnapshotGrace = 24 * time.Hour

// removedSnapshots holds since when nodes are known to have rights in each removed snapshot.
type removedSnapshots map[uint16]fabric.Instant

// overdue returns the removed snapshots whose grace has ended, and forgets them. cached are all that nodes have rights in.
func (r removedSnapshots) overdue(cached []uint16, now fabric.Instant) (due []uint16) {
	for number := range r { // order does not matter: each is checked alone
		if !slices.Contains(cached, number) {
			delete(r, number)
		}
	}
	for _, number := range cached {
		since, known := r[number]
		if !known {
			r[number] = now
		} else if now.Sub(since) >= removedSnapshotGrace {
			due = append(due, number)
			delete(r, number)
		}
	}
	return due
}

// recallRemovedSnapshots takes back the rights whose grace has ended.
func (n *Namespace) recallRemovedSnapshots(ctx context.Context, removed removedSnapshots) error {
	n.mu.Lock()
	cached := n.table.Snapshots()
	n.mu.Unlock()
	if len(cached) > 0 {
		n.view(func(v kv.View) {
			for s := range namespace.Snapshots(v) {
				cached = slices.DeleteFunc(cached, func(number uint16) bool { return number == s.Number })
			}
		})
	}
	due := removed.overdue(cached, n.deps.Boot())
	if len(due) == 0 {
		return nil
	}
	return n.withOwnSession(ctx, func(ctx context.Context, s *Session) error { return s.recallSnapshots(ctx, due) })
}

// freeNextNumbers returns once no node has rights from an earlier snapshot with a number that the next one may get. The
// hub's own session keeps other snapshots from being taken or dropped meanwhile.
func (s *Session) freeNextNumbers(ctx context.Context) error {
	var numbers []uint16
	s.n.view(func(v kv.View) { numbers = namespace.NextSnapshotNumbers(v) })
	return s.recallSnapshots(ctx, numbers)
}

// recallBatch is how many inodes are recalled at once, so as not to flood a node.
const recallBatch = 1024

// recallSnapshots returns once no node has a right in any of these snapshots.
func (s *Session) recallSnapshots(ctx context.Context, numbers []uint16) error {
	for _, number := range numbers {
		s.n.mu.Lock()
		inos := s.n.table.InSnapshot(number)
		s.n.mu.Unlock()
		for batch := range slices.Chunk(inos, recallBatch) {
			intents := make([]rights.Intent, len(batch))
			for i, ino := range batch {
				intents[i] = rights.Intent{Ino: ino, Dir: true}
			}
			id, err := s.recordIntents(ctx, intents)
			if err != nil {
				return err
			}
			s.dropIntents(id)
		}
	}
	return nil
}
