package wire

import (
	"context"
	"encoding/binary"
	"maps"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// Position is how far a namespace's log had got when the hub answered. Replies carry it, and a node presents the
// furthest that it has seen, so that a hub which was put back from an older copy can be told from the real one.
type Position struct {
	History uint64 `json:"history"`
	Run     uint64 `json:"run"` // one start of a hub with one node; 0 if it has several
	Index   uint64 `json:"index"`
}

// Positioner is the part of Deps that reports positions.
type Positioner interface {
	Position(ns string) (Position, bool)
}

// positionKey is metadata in both directions. Peers that do not know it ignore it.
const positionKey = "spokefs-position-bin"

func (p Position) encode() string {
	return string(binary.AppendUvarint(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, p.History), p.Run), p.Index))
}

func decodePosition(values []string) (p Position, ok bool) {
	if len(values) != 1 || len(values[0]) <= 16 {
		return p, false
	}
	b := []byte(values[0])
	index, n := binary.Uvarint(b[16:])
	return Position{binary.BigEndian.Uint64(b), binary.BigEndian.Uint64(b[8:]), index}, n > 0
}

// SeenBy returns the position that the caller of Deps.Open or Deps.Resume has presented.
func SeenBy(ctx context.Context) (Position, bool) {
	return decodePosition(metadata.ValueFromIncomingContext(ctx, positionKey))
}

// tellPosition adds the position to the reply of a call in a session.
func (s *Server) tellPosition(ctx context.Context) {
	if callerOf(ctx).session == nil {
		return
	}
	if ns := metadata.ValueFromIncomingContext(ctx, namespaceKey); len(ns) == 1 {
		if p, ok := s.deps.Position(ns[0]); ok {
			grpc.SetTrailer(ctx, metadata.Pairs(positionKey, p.encode()))
		}
	}
}

// positions are the furthest that a client has seen, by namespace.
type positions struct {
	mu   sync.Mutex
	seen map[string]Position
}

func (ps *positions) note(ns string, p Position) {
	ps.mu.Lock()
	defer ps.mu.Unlock()
	if ps.seen == nil {
		ps.seen = map[string]Position{}
	}
	if old := ps.seen[ns]; p.History != old.History || p.Index > old.Index {
		ps.seen[ns] = p
	}
}

// present adds a namespace's position to a call.
func (ps *positions) present(ctx context.Context, ns string) context.Context {
	ps.mu.Lock()
	p, ok := ps.seen[ns]
	ps.mu.Unlock()
	if !ok {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, positionKey, p.encode())
}

// Seen returns the furthest position of each namespace, to be kept over a restart.
func (c *Client) Seen() map[string]Position {
	c.positions.mu.Lock()
	defer c.positions.mu.Unlock()
	return maps.Clone(c.positions.seen)
}

// Remember takes positions that an earlier process has seen.
func (c *Client) Remember(seen map[string]Position) {
	for ns, p := range seen {
		c.positions.note(ns, p)
	}
}
