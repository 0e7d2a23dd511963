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

// List returns a page of a directory, with R on the entries for which it can be had within Config.ListWait. It reads the
// page again after granting, so the attributes are current under their grants. An entry whose writer has not answered for
// it has only its inode number, and the node asks for the rest.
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
	first, err := s.readPage(ctx, dir, from, n, nil)
	if err != nil {
		return nil, nil, false, err
	}
	answers, err := s.acquirePage(ctx, first.entries)
	if err != nil {
		return nil, nil, false, err
	}
	second, err := s.readPage(ctx, dir, from, n, answers)
	if err != nil {
		return nil, nil, false, err
	}
	return second.grants, second.entries, second.eof, nil
}

// dirPage is a page of a directory in one view of the state.
type dirPage struct {
	entries []namespace.Dirent
	eof     bool
	grants  []rights.Grant // the table's answers that still hold in that view
}

// readPage reads entries from the committed state. With answers, it also reads their inodes and checks them against the same view.
func (s *Session) readPage(ctx context.Context, dir fabric.Ino, from fabric.Pos, max int, answers *pageAnswers) (p dirPage, err error) {
	behind := s.readCurrent(ctx, func(v kv.View) []fabric.Ino {
		d, ok := namespace.GetAttr(v, dir)
		v = namespace.ReadingAhead(v)
		switch {
		case !ok:
			err = fabric.Stale
			return nil
		case d.Type != fabric.TypeDir:
			err = fabric.NotDir
			return nil
		case from.ByName:
			p.entries, p.eof = namespace.ListByName(v, dir, from.At, max)
		default:
			p.entries, p.eof = namespace.ListByCookie(v, dir, from.After, max)
		}
		if answers != nil {
			for i := range p.entries {
				p.entries[i].Inode, _ = namespace.GetPartial(v, p.entries[i].Inode.Ino)
			}
			p.grants = s.vouchForPage(v, p.entries, answers)
		}
		return []fabric.Ino{dir}
	})
	return p, cmp.Or(behind, err)
}

// pageAnswers is what the table has said about the entries of a page.
type pageAnswers struct {
	entries map[fabric.Cookie]fabric.Ino // as they were before it was asked
	grants  map[fabric.Ino]rights.Grant  // zero where it has not answered in time
	settled fabric.Ino                   // as in wait
}

// acquirePage requests R on the entries, and waits up to Config.ListWait for their writers.
func (s *Session) acquirePage(ctx context.Context, page []namespace.Dirent) (*pageAnswers, error) {
	a := &pageAnswers{entries: make(map[fabric.Cookie]fabric.Ino, len(page)), grants: make(map[fabric.Ino]rights.Grant, len(page))}
	var wants []rights.Want
	for _, e := range page {
		a.entries[e.Cookie] = e.Inode.Ino
		if _, ok := a.grants[e.Inode.Ino]; !ok {
			a.grants[e.Inode.Ino] = rights.Grant{}
			wants = append(wants, rights.Want{Ino: e.Inode.Ino, Right: rights.R})
		}
	}
	w, err := s.submitWants(wants)
	if err != nil {
		return nil, err
	}
	patience, stop := context.WithTimeout(ctx, s.n.cfg.ListWait)
	defer stop()
	select {
	case <-w.done:
	case <-s.done:
		return nil, s.err()
	case <-patience.Done():
		s.withdraw(w)
		if ctx.Err() != nil {
			return nil, fabric.Canceled
		}
	}
	s.n.mu.Lock()
	code := w.code
	buckets := w.buckets
	for _, g := range w.grants {
		a.grants[g.Ino] = g
	}
	s.n.mu.Unlock()
	if code != fabric.OK {
		return nil, code
	}
	a.settled = w.settled
	return a, s.confirmInterest(ctx, buckets)
}

// vouchForPage returns the grants for a page, and removes from it the attributes that may be out of date.
func (s *Session) vouchForPage(v kv.View, page []namespace.Dirent, a *pageAnswers) (grants []rights.Grant) {
	// An answer from before a rename or a marker's creation would make an unfinished size look final.
	newNames := slices.ContainsFunc(page, func(e namespace.Dirent) bool { return a.entries[e.Cookie] != e.Inode.Ino })
	seen := make(map[fabric.Ino]bool, len(page))
	for i := range page {
		ino := page[i].Inode.Ino
		g := a.grants[ino]
		var current bool
		if g.Ino == ino && !newNames {
			current = s.vouch(v, &g, a.settled)
		} else {
			g.Report = nil
			current = s.lag(v, ino) == fabric.OK
		}
		hasNews := g.Right != 0 || g.Report != nil
		if !current || g.Held {
			page[i].Inode = namespace.Inode{Ino: ino}
		} else if hasNews && !seen[ino] { // hard links share one grant
			seen[ino] = true
			grants = append(grants, g)
		}
	}
	return grants
}
