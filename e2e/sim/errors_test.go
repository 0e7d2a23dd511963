package sim

import (
	"errors"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// This file is the counterpart of "no loss is silent": whoever has lost nothing gets no error.

// answers are the errors that a local disk gives too, when others change the same names.
var answers = []fabric.Code{fabric.OK, fabric.Exist, fabric.NotExist, fabric.NotEmpty, fabric.Stale}

// checkError fails the seed unless something excuses the error of a call at a process. before is its node's loss when the work began.
func (w *world) checkError(p *process, before loss, what string, err error) {
	switch {
	case slices.Contains(answers, code(err)), p.ctx.Err() != nil, w.lasting:
	case p.node.loss() != before:
	case code(err) == fabric.Held && w.writeBack == durableAtSpoke: // only a silent node has the content
	case w.hasLostReply(err):
	default:
		w.fail("%s has lost nothing, and its %s fails: %v", p.node.name, what, err)
	}
}

// hasLostReply reports whether an error names a command that the hub has carried out, and whose result has ended with its session.
func (w *world) hasLostReply(err error) bool {
	id, _ := errors.AsType[fabric.OpID](err)
	_, from, err := namespace.ParseOpID(id)
	return err == nil && w.anyReplica(func(s *replica) bool { return namespace.OutcomeOf(&s.kv, from).Fate == namespace.CarriedOut })
}

func (w *world) anyReplica(holds func(*replica) bool) bool {
	for _, h := range w.hubs.nodes {
		h.state.mu.Lock()
		ok := holds(h.state)
		h.state.mu.Unlock()
		if ok {
			return true
		}
	}
	return false
}

// watchSession returns a function that reports whether a node has lost its session since, and with it its locks.
func (w *world) watchSession(n *node) (isLost func() bool) {
	t := n.ticket.Load()
	return func() bool {
		return w.anyReplica(func(s *replica) bool {
			return namespace.OutcomeOf(&s.kv, namespace.Origin{Session: t.Session, Epoch: t.Epoch, Seq: 1 << 31}).Fate == namespace.Never
		})
	}
}
