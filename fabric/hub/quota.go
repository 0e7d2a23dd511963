package hub

import (
	"cmp"
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// adoptStep is how many inodes one command takes into another tree: nodes forget what they know of them.
const adoptStep = 512

// SetQuota limits a directory, and returns when all below it is counted.
func (n *Namespace) SetQuota(ctx context.Context, op *namespace.SetQuota) error {
	// Who has W on the directory makes names in it that no quota may refuse.
	set := func(ctx context.Context, s *Session) error { return s.alone(ctx, []rights.Intent{{Ino: op.Dir}}, op) }
	if err := n.visit(ctx, set); err != nil {
		return err
	}
	return n.adoptions(ctx)
}

// DropQuota ends the limit of a directory.
func (n *Namespace) DropQuota(ctx context.Context, dir fabric.Ino) error {
	if err := n.administer(ctx, &namespace.DropQuota{Dir: dir}); err != nil {
		return err
	}
	return n.adoptions(ctx)
}

// adoptions takes what is below the directories of new and ended quotas into the tree that it belongs
// to now.
func (n *Namespace) adoptions(ctx context.Context) error {
	var due []namespace.Quota
	n.view(func(v kv.View) {
		for q := range namespace.Quotas(v) {
			if q.Counting {
				due = append(due, q)
			}
		}
	})
	for _, q := range due {
		err := n.visit(ctx, func(ctx context.Context, s *Session) error { return s.adopt(ctx, &q) })
		if err != nil && fabric.CodeOf(err) != fabric.Stale { // its tree has ended too: the next time
			return err
		}
	}
	return nil
}

func (s *Session) adopt(ctx context.Context, q *namespace.Quota) error {
	var a *namespace.Adoption
	s.n.view(func(v kv.View) { a = namespace.Adopting(v, q) })
	for {
		var op *namespace.Adopt
		s.n.view(func(v kv.View) { op = a.Next(v, adoptStep) })
		marks := make([]rights.Intent, len(op.Inos))
		for i, ino := range op.Inos {
			marks[i].Ino = ino
		}
		slices.SortFunc(marks, func(a, b rights.Intent) int { return cmp.Compare(a.Ino, b.Ino) })
		marks = slices.CompactFunc(marks, func(a, b rights.Intent) bool { return a.Ino == b.Ino }) // two names of one file
		if err := s.alone(ctx, marks, op); err != nil || op.Done {
			return err
		}
	}
}

// alone commits an op of the hub's while no node has a right on what it changes.
func (s *Session) alone(ctx context.Context, marks []rights.Intent, op namespace.Op, victims ...victim) error {
	n := s.n
	id, err := s.mark(ctx, marks)
	if err != nil {
		return err
	}
	n.mu.Lock()
	reign := n.reign
	if s.code != fabric.OK { // the marks may be those of an earlier term
		n.mu.Unlock()
		s.unmark(id)
		return s.over()
	}
	for _, v := range victims {
		*v.holders = n.table.Holders(v.ino)
	}
	n.mu.Unlock()
	res, err := n.own(reign, op)
	n.mu.Lock()
	if n.term == s.term {
		n.apply(rights.Applied{ID: id})
	}
	n.mu.Unlock()
	if err == nil && res[0].Code != fabric.OK {
		err = res[0].Code
	}
	return err
}
