package rescue

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/internal/parkname"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/retry"
)

// closeTime bounds the end of a session, which otherwise expires by itself.
const closeTime = 5 * time.Second

// session is a session with the successor. It keeps no rights, so it never has to answer a recall.
type session struct {
	from   *Namespace
	conn   *wire.Conn
	ticket namespace.Ticket
	sent   [senders + 1]uint32 // the commands of each slot, which only one goroutine uses

	stop     context.CancelFunc
	renewing sync.WaitGroup
}

func openSession(ctx context.Context, successor *wire.Client, from *Namespace) (*session, error) {
	conn, info, ticket, lease, err := successor.Connect(ctx, from.Info.Name, namespace.Ticket{})
	if errors.Is(err, fabric.NotExist) {
		from.Progress()
		return nil, ErrNoNamespace
	} else if err != nil {
		return nil, err
	}
	from.Progress()
	s := &session{from: from, conn: conn, ticket: ticket}
	ctx, s.stop = context.WithCancel(ctx)
	s.renewing.Go(func() {
		for retry.Sleep(ctx, lease.Length/3) {
			conn.Renew(ctx, 0, nil) // once the session has expired, the other calls fail
		}
	})
	if info.ID != from.Info.ID {
		s.close(context.WithoutCancel(ctx))
		return nil, ErrNoNamespace
	}
	return s, nil
}

func (s *session) close(ctx context.Context) {
	s.stop()
	s.renewing.Wait()
	ctx, cancel := context.WithTimeout(ctx, closeTime)
	defer cancel()
	s.conn.Close(ctx)
}

// peek returns the successor's version of each inode.
func (s *session) peek(ctx context.Context, ours []namespace.Inode) ([]namespace.Inode, error) {
	inos := make([]fabric.Ino, len(ours))
	for i := range ours {
		inos[i] = ours[i].Ino
	}
	theirs, err := s.conn.Peek(ctx, inos)
	if err == nil {
		s.from.Progress()
	}
	return theirs, err
}

// apply carries out one op, and returns the attributes of its inode.
func (s *session) apply(ctx context.Context, slot uint16, op namespace.Op) (fabric.Attr, error) {
	s.sent[slot]++
	from := namespace.Origin{Session: s.ticket.Session, Epoch: s.ticket.Epoch, Slot: slot, Seq: s.sent[slot]}
	_, res, err := s.conn.Apply(ctx, namespace.Command{From: from, Ops: []namespace.Op{op}})
	switch {
	case err != nil:
		return fabric.Attr{}, err
	case len(res.Ops) != 1:
		return fabric.Attr{}, fabric.Fenced
	}
	s.from.Progress()
	if code := res.Ops[0].Code; code != fabric.OK {
		return fabric.Attr{}, code
	}
	return res.Ops[0].Attr, nil
}

// parkDir finds or creates the park directory.
func (s *session) parkDir(ctx context.Context) (fabric.Ino, error) {
	spec := fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o700}
	for i := 0; ; i++ {
		name := parkname.Candidate(i)
		a, err := s.apply(ctx, 0, &namespace.Make{Dir: fabric.RootIno, Name: name, Spec: spec, Who: fabric.Root()})
		if errors.Is(err, fabric.Exist) {
			a, err = s.lookupInRoot(ctx, name)
		}
		if err != nil || a.Type == fabric.TypeDir {
			return a.Ino, err
		}
	}
}

func (s *session) lookupInRoot(ctx context.Context, name string) (fabric.Attr, error) {
	grants, found, err := s.conn.Lookup(ctx, fabric.RootIno, []string{name}, 0)
	if err != nil {
		return fabric.Attr{}, err
	}
	return found[len(found)-1].Inode.Attr, s.conn.Release(ctx, grants)
}
