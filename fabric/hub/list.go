package hub

import (
	"cmp"
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// listRounds is how often a List requests rights on entries that appeared while it waited. After that it returns them
// without a right, so that a storm of creates cannot starve it.
const listRounds = 3

// List returns a page of a directory, with R on the entries for which it can be had within Config.ListWait. It reads the
// page again after granting, so the attributes are current under their grants.
func (s *Session) List(ctx context.Context, dir fabric.Ino, from fabric.Pos, n int) ([]rights.Grant, []namespace.Dirent, bool, error) {
	end, err := s.begin(ctx)
	if err != nil {
		return nil, nil, false, err
	}
	defer end()
	if n <= 0 {
		return nil, nil, false, fabric.Invalid
	}
	n = min(n, s.n.cfg.MaxPage)
	page, _, err := s.page(ctx, dir, from, n, nil)
	if err != nil {
		return nil, nil, false, err
	}
	patience, stop := context.WithTimeout(ctx, s.n.cfg.ListWait)
	defer stop()
	granted := map[fabric.Ino]rights.Grant{} // includes those that were requested and not granted
	for round := range listRounds {
		settled, err := s.acquirePage(ctx, patience, page, granted)
		if err != nil {
			return nil, nil, false, err
		}
		var eof bool
		if page, eof, err = s.page(ctx, dir, from, n, granted); err != nil {
			return nil, nil, false, err
		}
		young, missing := s.uncovered(page, granted, settled)
		if len(young) > 0 {
			if err := s.awaitCreations(ctx); err != nil {
				return nil, nil, false, err
			}
		}
		for _, ino := range young {
			delete(granted, ino) // the table did not know of its W, so ask again
		}
		if (len(young) == 0 && !missing) || round == listRounds-1 || patience.Err() != nil {
			return grantsOf(page, granted), page, eof, nil
		}
	}
	panic("unreachable")
}

// page reads entries from the committed state, and removes from granted the rights that must not be given.
func (s *Session) page(
	ctx context.Context, dir fabric.Ino, from fabric.Pos, max int, granted map[fabric.Ino]rights.Grant,
) (page []namespace.Dirent, eof bool, err error) {
	behind := s.readCurrent(ctx, func(v kv.View) []fabric.Ino {
		d, ok := namespace.GetAttr(v, dir)
		switch {
		case !ok:
			err = fabric.Stale
			return nil
		case d.Type != fabric.TypeDir:
			err = fabric.NotDir
			return nil
		case from.ByName:
			page, eof = namespace.ListByName(v, dir, from.At, max)
		default:
			page, eof = namespace.ListByCookie(v, dir, from.After, max)
		}
		for i := range page {
			ino := page[i].Inode.Ino
			page[i].Inode, _ = namespace.GetPartial(v, ino)
			if granted[ino].Right != 0 && s.dirtyElsewhere(v, ino) {
				granted[ino] = rights.Grant{}
			}
		}
		return []fabric.Ino{dir}
	})
	return page, eof, cmp.Or(behind, err)
}

// acquirePage requests R on the entries that have not been requested yet. It waits for their writers until patience
// ends, and leaves the rest without a right.
func (s *Session) acquirePage(
	ctx, patience context.Context, page []namespace.Dirent, granted map[fabric.Ino]rights.Grant,
) (fabric.Ino, error) {
	var wants []rights.Want
	for _, e := range page {
		if _, ok := granted[e.Inode.Ino]; !ok {
			granted[e.Inode.Ino] = rights.Grant{}
			wants = append(wants, rights.Want{Ino: e.Inode.Ino, Right: rights.R})
		}
	}
	w, err := s.submitWants(wants)
	if err != nil {
		return 0, err
	}
	select {
	case <-w.done:
	case <-s.done:
		return 0, s.err()
	case <-patience.Done():
		s.withdraw(w)
		if ctx.Err() != nil {
			return 0, fabric.Canceled
		}
	}
	s.n.mu.Lock()
	code, buckets := w.code, w.buckets
	for _, g := range w.grants {
		if g.Right != 0 {
			granted[g.Ino] = g
		}
	}
	s.n.mu.Unlock()
	if code != fabric.OK {
		return 0, code
	}
	return w.settled, s.confirmInterest(ctx, buckets)
}

// uncovered returns the entries whose W the table may not have known, and reports whether the table was never asked
// about some entry.
func (s *Session) uncovered(
	page []namespace.Dirent, granted map[fabric.Ino]rights.Grant, settled fabric.Ino,
) (young []fabric.Ino, missing bool) {
	s.n.view(func(v kv.View) {
		for _, e := range page {
			if _, ok := granted[e.Inode.Ino]; !ok {
				missing = true
			}
			young = s.appendUnsettled(v, e.Inode.Ino, settled, young)
		}
	})
	return young, missing
}

func grantsOf(page []namespace.Dirent, granted map[fabric.Ino]rights.Grant) (grants []rights.Grant) {
	seen := make(map[fabric.Ino]bool, len(page))
	for _, e := range page {
		if g := granted[e.Inode.Ino]; g.Right != 0 && !seen[g.Ino] {
			seen[g.Ino] = true
			grants = append(grants, g)
		}
	}
	return grants
}
