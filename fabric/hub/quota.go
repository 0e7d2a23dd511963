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

// adoptStep is how many inodes one command moves to another quota tree. The rights on all of them are recalled.
const adoptStep = 512

// SetQuota sets the quota of a directory, and returns when everything below it is counted.
func (n *Namespace) SetQuota(ctx context.Context, op *namespace.SetQuota) error {
	// Recall W on the directory, because its holder defers creates that no quota may refuse later.
	set := func(ctx context.Context, s *Session) error {
		return s.commitExclusive(ctx, []rights.Intent{{Ino: op.Dir}}, op)
	}
	if err := n.withOwnSession(ctx, set); err != nil {
		return err
	}
	return n.recountQuotas(ctx)
}

// DropQuota removes the quota of a directory.
func (n *Namespace) DropQuota(ctx context.Context, dir fabric.Ino) error {
	if err := n.administer(ctx, &namespace.DropQuota{Dir: dir}); err != nil {
		return err
	}
	return n.recountQuotas(ctx)
}

// recountQuotas moves the inodes below new and removed quotas into the tree that they now belong to.
func (n *Namespace) recountQuotas(ctx context.Context) error {
	var due []namespace.Quota
	n.view(func(v kv.View) {
		for q := range namespace.Quotas(v) {
			if q.Counting {
				due = append(due, q)
			}
		}
	})
	for _, q := range due {
		err := n.withOwnSession(ctx, func(ctx context.Context, s *Session) error { return s.adopt(ctx, &q) })
		if err != nil && fabric.CodeOf(err) != fabric.Stale { // its new tree was removed too; the next call continues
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
		intents := make([]rights.Intent, len(op.Inos))
		for i, ino := range op.Inos {
			intents[i].Ino = ino
		}
		slices.SortFunc(intents, func(a, b rights.Intent) int { return cmp.Compare(a.Ino, b.Ino) })
		intents = slices.CompactFunc(intents, func(a, b rights.Intent) bool { return a.Ino == b.Ino }) // two names of one file
		if err := s.commitExclusive(ctx, intents, op); err != nil || op.Done {
			return err
		}
	}
}
