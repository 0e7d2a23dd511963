package sim

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage/disk"
)

// step is a moment at which a process changes its journal or the hub, so that a crash before it differs from one after it.
type step struct {
	kind stepKind
	ops  []namespace.Op // of a command
}

type stepKind uint8

const (
	beforeJournalWrite stepKind = iota
	beforePut
	afterPut
	beforeCommand
	commandApplied
	afterReply
)

// carries reports whether the command of a step has an op of some type.
func carries[T namespace.Op](s step) bool {
	return slices.ContainsFunc(s.ops, func(op namespace.Op) bool {
		_, ok := op.(T)
		return ok
	})
}

// pass takes a process through a step, unless its life has ended.
func (n *node) pass(life context.Context, s step) {
	if hook := n.atStep.Load(); hook != nil && life.Err() == nil {
		(*hook)(s)
	}
}

// strikeAt calls strike once, so many steps after the first for which begins is true.
func (n *node) strikeAt(steps int, begins func(step) bool, strike func()) {
	var mu sync.Mutex
	counting := false
	n.atStep.Store(new(func(s step) {
		mu.Lock()
		defer mu.Unlock()
		if counting = counting || begins(s); !counting {
			return
		}
		if steps--; steps == -1 {
			n.atStep.Store(nil)
			strike()
		}
	}))
}

func anyStep(step) bool { return true }

// planDisk implements disk.Plan.
func (p *process) planDisk(op disk.Op, name string) error {
	if op == disk.OpWrite && strings.HasSuffix(name, ".journal") {
		p.node.pass(p.ctx, step{kind: beforeJournalWrite})
	}
	return p.node.diskFull.Plan(op, name)
}

// keeper is a mount keeper's table of the files that are open for writing. It outlasts the node's processes.
type keeper struct {
	mu    sync.Mutex
	opens []*keptOpen
}

// keptOpen is a descriptor on a kept mount.
type keptOpen struct {
	ino  fabric.Ino
	lost bool // keeper.mu guards it

	in   *process
	file fabric.File
}

func (p *process) failKeptOpens(_ uint64, ino fabric.Ino) {
	k := &p.node.keeper
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, o := range k.opens {
		o.lost = o.lost || o.ino == ino && p.ctx.Err() == nil
	}
}

// keep enters a file that a process has opened.
func (k *keeper) keep(p *process, file fabric.File) *keptOpen {
	k.mu.Lock()
	defer k.mu.Unlock()
	o := &keptOpen{ino: file.Ino(), in: p, file: file}
	k.opens = append(k.opens, o)
	return o
}

// resume returns the file of a descriptor in a process, as a mount that takes over does.
func (k *keeper) resume(p *process, o *keptOpen) (fabric.File, error) {
	if o.in == p {
		return o.file, nil
	}
	k.mu.Lock()
	lost := o.lost
	k.mu.Unlock()
	if lost {
		return nil, fabric.Fenced
	}
	file, err := p.mount().Open(p.ctx, o.ino, fabric.OpenWrite|fabric.OpenResumed)
	if err == nil {
		o.in, o.file = p, file
	}
	return file, err
}

// mount returns root's view through a mount.
func (p *process) mount() fabric.FS { return p.portal.As(fabric.Cred{Commit: fabric.CommitSync}) }
