package hub

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// This file is about what nodes have answered and the hub does not have yet: names changed under W on a
// directory, and what is durable at a spoke alone.

// steps marks what a Reintegrate touches without W. As long as the node has its session that is nothing, and
// the command waits for nobody: recalls wait for it.
func (m *marks) steps(op *namespace.Reintegrate) {
	last, before := namespace.LastStep(m.v, m.s.node), len(m.list)
	owned := map[fabric.Ino]bool{0: true}
	for i := range op.Steps {
		step := &op.Steps[i]
		if step.Number <= last {
			continue
		}
		owned[step.Made()] = true
		for _, ino := range namespace.Subjects(step.Op) {
			if owned[ino] = owned[ino] || ownW(m.v, ino, m.s.id); !owned[ino] {
				m.ino(ino)
			}
		}
		victim := step.Target()
		if owned[victim] {
			victim = 0
		}
		switch o := step.Op.(type) {
		case *namespace.Rename:
			m.loses(victim, &o.Holders)
		case *namespace.Remove:
			m.loses(victim, &o.Holders)
		}
	}
	if len(m.list) > before { // a name may have to be parked
		parked, _ := namespace.ParkDir(m.v)
		m.ino(parked)
		m.ino(fabric.RootIno)
	}
}

// madeBy lists the inodes that the steps among ops make.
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

// inherited lists the inodes made by steps whose W is in the log, and not yet in the table. mu is held: if
// the command has come before, that W may be in flight back, and must not be granted again.
func (s *Session) inherited(ops []namespace.Op) []fabric.Ino {
	made := madeBy(ops)
	if len(made) > 0 {
		s.n.view(func(v kv.View) {
			made = slices.DeleteFunc(made, func(ino fabric.Ino) bool {
				return s.n.table.Has(s.id, ino)&rights.W != 0 || !ownW(v, ino, s.id)
			})
		})
	}
	return made
}

// lag says why the log may be behind on an inode: Unavailable if another session has W, Held if it is dirty at
// another node that cannot be asked, else OK.
func (s *Session) lag(v kv.View, ino fabric.Ino) fabric.Code {
	if owner, ok := namespace.GetW(v, ino); ok && owner != s.id {
		return fabric.Unavailable
	}
	if d, ok := namespace.GetDirtyMark(v, ino); ok && d.Node != s.node {
		return fabric.Held
	}
	return fabric.OK
}

// current calls read with a state in which the directories that it looks into, and returns, have all their
// names. Attributes may be answered as last published, names never. Held if one of them is.
func (s *Session) current(ctx context.Context, read func(v kv.View) []fabric.Ino) error {
	for range s.n.cfg.Races {
		var code fabric.Code
		var dir fabric.Ino
		s.n.view(func(v kv.View) {
			for _, dir = range read(v) {
				if code = s.lag(v, dir); code != fabric.OK {
					return
				}
			}
		})
		switch code {
		case fabric.OK:
			return nil
		case fabric.Held:
			return &fabric.Error{Op: "read directory", Ino: dir, Code: code}
		}
		if err := s.grown(ctx); err != nil {
			return err
		}
		if _, _, err := s.rights(ctx, []rights.Want{{Ino: dir, Right: rights.R, Wait: true}}); err != nil {
			return err
		}
	}
	return &fabric.Error{Op: "read directory", Code: fabric.Unavailable}
}

// dirtyElsewhere reports whether an inode has the dirty mark of another node. Its attributes are told as last
// published, and no right comes with them. The table has that right all the same: a recall of it is answered at once.
func (s *Session) dirtyElsewhere(v kv.View, ino fabric.Ino) bool {
	d, ok := namespace.GetDirtyMark(v, ino)
	return ok && d.Node != s.node
}

// AcceptLoss lets other nodes use those of the inodes that are held, as they were last published. If the node
// at which they are dirty comes back, what it has is applied or parked.
func (n *Namespace) AcceptLoss(ctx context.Context, inos []fabric.Ino) error {
	for some := range slices.Chunk(inos, n.cfg.MaxWants) {
		if err := n.administer(ctx, &namespace.AcceptLoss{Inos: some}); err != nil {
			return err
		}
		n.deps.Slog.Warn("held inodes are released without what is dirty of them", "inos", some)
	}
	return nil
}

// holds releases what has been held for as long as it may be. And it lets silent sessions with dirty marks
// expire though nobody waits for them, so that operators see what is held, and its time runs.
func (n *Namespace) holds(ctx context.Context) error {
	var overdue []fabric.Ino
	writers := map[string]bool{}
	now := fabric.Time(n.deps.Wall().UnixNano())
	n.view(func(v kv.View) {
		for d := range namespace.DirtyMarks(v) {
			if d.Overdue(now) {
				overdue = append(overdue, d.Ino)
			}
			writers[d.Node] = writers[d.Node] || !d.Held
		}
	})
	n.mu.Lock()
	for _, s := range n.sessions { // order does not matter: the table expires them in its own
		if writers[s.node] && n.deps.Boot().Sub(s.heard) > rights.ExpireAfter(n.cfg.Rights.Lease) {
			n.apply(rights.Retired{Session: s.id, Epoch: s.epoch})
		}
	}
	n.mu.Unlock()
	return n.AcceptLoss(ctx, overdue)
}
