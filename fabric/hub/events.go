package hub

import (
	"context"
	"iter"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// sendLocked queues a message for the event stream. If the queue is long it drops notices, to leave room for recalls.
func (s *Session) sendLocked(m rights.Message) {
	if _, large := m.(*rights.BlobRequest); large && len(s.messages) >= maxBlobRequests {
		return
	}
	switch m.(type) {
	case *rights.Waiting, *rights.ClientMoved: // these may be lost
		if len(s.messages) >= s.n.cfg.MaxMessages/2 {
			return
		}
	}
	if len(s.messages) >= s.n.cfg.MaxMessages {
		s.overflow = true // this ends the stream, and the next one repeats the unanswered recalls
		s.messages = nil
	}
	s.messages = append(s.messages, m)
	select {
	case s.newMessages <- struct{}{}:
	default:
	}
}

// Events implements spoke.Hub. A new call ends the previous one.
func (s *Session) Events(ctx context.Context) iter.Seq2[rights.Message, error] {
	return func(yield func(rights.Message, error) bool) {
		ctx, ended := context.WithCancel(ctx)
		defer ended()
		number, err := s.openStream(ctx)
		if err != nil {
			yield(nil, err)
			return
		}
		for {
			batch, err := s.takeMessages(number)
			if err != nil {
				yield(nil, err)
				return
			}
			for _, m := range batch {
				if !yield(m, nil) {
					return
				}
			}
			select {
			case <-s.newMessages:
			case <-s.done:
				yield(nil, s.err())
				return
			case <-ctx.Done():
				yield(nil, fabric.Canceled)
				return
			}
		}
	}
}

// openStream starts a new event stream with the unacknowledged recalls.
func (s *Session) openStream(ctx context.Context) (int, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if s.code != fabric.OK {
		return 0, s.code
	}
	s.stream++
	s.noteStreamLocked(ctx)
	s.messages = nil
	s.overflow = false
	s.n.stepLocked(rights.Reconnected{Session: s.id, Epoch: s.epoch})
	s.n.renotifyLocked(s.id)
	for _, poll := range s.n.neighbours.Unanswered(s.node) {
		s.sendLocked(poll)
	}
	select {
	case s.newMessages <- struct{}{}: // wakes an older stream so that it ends
	default:
	}
	return s.stream, nil
}

// takeMessages returns the queued messages, or an error if stream number has been replaced or has overflowed.
func (s *Session) takeMessages(number int) ([]rights.Message, error) {
	s.n.mu.Lock()
	defer s.n.mu.Unlock()
	if number != s.stream {
		select {
		case s.newMessages <- struct{}{}: // the signal may have been meant for the newer stream
		default:
		}
		return nil, fabric.Unavailable
	}
	if s.overflow {
		return nil, fabric.Unavailable
	}
	m := s.messages
	s.messages = nil
	return m, nil
}

// sendPushes sends the Pushes that the table has asked for. It reads them from the state rather than from a command's
// result, so they are correct even if the command failed, was repeated or was followed by others.
func (n *Namespace) sendPushes() {
	n.mu.Lock()
	due := n.pending.pushes
	n.pending.pushes = nil
	n.mu.Unlock()
	if len(due) == 0 {
		return
	}
	pushes := make([]rights.Push, len(due))
	n.view(func(v kv.View) {
		for i, e := range due {
			p := rights.Push{Ino: e.Ino, Change: e.Change, Term: e.Term}
			p.Dir, _ = namespace.GetAttr(v, e.Ino)
			for _, name := range e.Names {
				ino, cookie, _ := namespace.GetDentry(v, e.Ino, name)
				p.Entries = append(p.Entries, rights.Dentry{Name: name, Ino: ino, Cookie: cookie})
			}
			pushes[i] = p
		}
	})
	n.mu.Lock()
	defer n.mu.Unlock()
	for i, e := range due {
		n.sendLocked(e.Session, &pushes[i])
	}
}
