package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// This file keeps reads correct while spokes have acknowledged changes that the hub does not have yet: deferred ops, unpublished
// writes, and data under dirty markers. Those changes themselves arrive through Apply.

// madeBy returns the inodes that the deferred ops in ops create.
func madeBy(ops []namespace.Op) (made []fabric.Ino) {
	for _, op := range ops {
		if op, ok := op.(*namespace.Reintegrate); ok {
			for i := range op.Steps {
				if ino := op.Steps[i].Made(); ino != 0 {
					made = append(made, ino)
				}
			}
		}
	}
	return made
}

// lag returns why the log may be out of date on an inode: Unavailable if another session has W, Held if another node
// has a dirty marker on it but no W, and otherwise OK.
func (s *Session) lag(v kv.View, ino fabric.Ino) fabric.Code {
	if ino.Snapshot() != 0 { // nobody writes it
		return fabric.OK
	}
	if owner, ok := namespace.GetW(v, ino); ok && owner != s.id {
		return fabric.Unavailable
	}
	if d, ok := namespace.GetDirtyMark(v, ino); ok && d.Node != s.node {
		return fabric.Held
	}
	return fabric.OK
}

// readCurrent calls read until the directories that it returns are up to date, recalling W on them if necessary.
// It returns Held if one of the directories is held. It records the read if another node has lost W on one. Only what the last call
// of read has found may be used.
func (s *Session) readCurrent(ctx context.Context, read func(v kv.View) []fabric.Ino) error {
	for range s.n.cfg.Races {
		var code fabric.Code
		var dir fabric.Ino
		var first *namespace.ReadDirs // set if this is the first read since another node has lost W
		s.n.view(func(v kv.View) {
			op := namespace.ReadDirs{Node: s.node, Dirs: read(v)}
			for _, dir = range op.Dirs {
				code = s.lag(v, dir)
				if code != fabric.OK {
					return
				}
			}
			if op.Needed(v) {
				first = &namespace.ReadDirs{Node: op.Node, Dirs: op.Dirs}
			}
		})
		switch {
		case code == fabric.Held:
			return &fabric.Error{Op: "read directory", Ino: dir, Code: code}
		case first != nil:
			if _, err := s.n.propose(ctx, first); err != nil {
				return &fabric.Error{Op: "read directory", Code: fabric.Unavailable, Err: err}
			}
			continue
		case code == fabric.OK:
			return nil
		}
		if err := s.awaitCreations(ctx); err != nil {
			return err
		}
		if _, _, err := s.acquireRights(ctx, []rights.Want{{Ino: dir, Right: rights.R, Wait: true}}); err != nil {
			return err
		}
	}
	return &fabric.Error{Op: "read directory", Code: fabric.Unavailable}
}

// vouch checks the table's answer g against the state v, which was read after it. If another node may have changes that v lacks, it
// takes the right out of g. It reports whether g and v together give the inode's true attributes. If not, the table must be asked again.
//
// The table still records a right that is taken out of g, which is harmless: the node answers a recall of it at once.
func (s *Session) vouch(v kv.View, g *rights.Grant, settled fabric.Ino) bool {
	report := g.Report
	g.Report = nil
	lag := s.lag(v, g.Ino)
	if lag == fabric.OK {
		return true
	}
	g.Right = 0
	switch {
	case lag == fabric.Held:
		a, _ := namespace.GetAttr(v, g.Ino)
		g.Held = a.Type == fabric.TypeFile
	case report == nil:
		// The table knew no writer. All unpublished writes then began after the request, unless the inode was still being
		// created, or was held for a node that has returned since.
		return g.Ino <= settled && !s.dirtyElsewhere(v, g.Ino)
	case *report != rights.Report{}:
		g.Report = report
	}
	return true
}

// dirtyElsewhere reports whether another node has a dirty marker on an inode.
func (s *Session) dirtyElsewhere(v kv.View, ino fabric.Ino) bool {
	d, ok := namespace.GetDirtyMark(v, ino)
	return ok && d.Node != s.node
}

// AcceptLoss releases held inodes in their last published state. If the node with the dirty data returns, that data is
// applied or parked.
func (n *Namespace) AcceptLoss(ctx context.Context, inos []fabric.Ino) error {
	for some := range slices.Chunk(inos, n.cfg.MaxWants) {
		if err := n.commitLoss(ctx, &namespace.AcceptLoss{Inos: some}); err != nil {
			return err
		}
		n.deps.Slog.Warn("released held inodes without their unpublished data", "inos", some)
	}
	return nil
}

// expireHolds releases inodes whose hold time is over. It also expires silent sessions with dirty markers even if
// nobody waits for them, so that operators see what is held and the hold time starts.
func (n *Namespace) expireHolds(ctx context.Context, holds *holdWatch) error {
	var held []namespace.DirtyMark
	writers := map[string]bool{}
	n.view(func(v kv.View) {
		for d := range namespace.DirtyMarks(v) {
			if d.Held {
				held = append(held, d)
			}
			writers[d.Node] = writers[d.Node] || !d.Held
		}
	})
	n.mu.Lock()
	for _, s := range n.sessions { // order does not matter: the table expires them in its own
		if writers[s.node] {
			n.retireIfSilentLocked(s.id)
		}
	}
	n.mu.Unlock()
	next, overdue := holds.after(held, fabric.Time(n.deps.Wall().UnixNano()), n.deps.Boot())
	*holds = next
	return n.AcceptLoss(ctx, overdue)
}
