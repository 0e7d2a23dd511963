package remote

import (
	"context"

	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/storage/transfer"
)

// Session is a session of the metadata cache, with its way to the hub.
type Session struct {
	*meta.Session
	Hub   Hub
	Blobs transfer.Blobs

	slots  *slots
	claims clientClaims
}

// NewSession returns a session for Start.
func NewSession(ss *meta.Session, hub Hub, blobs transfer.Blobs) *Session {
	return &Session{Session: ss, Hub: hub, Blobs: blobs, slots: newSlots()}
}

// Start makes a session the current one, with its first lease.
func (cl *Client) Start(ss *Session, first rights.Leased, h meta.Handler) {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	cl.current = ss
	ss.Start(first, h)
}

// Current returns the latest session, which may be lost.
func (cl *Client) Current() *Session {
	cl.mu.Lock()
	defer cl.mu.Unlock()
	return cl.current
}

// SessionOf returns the way to the hub of a session that a transition has named, or nil if another has replaced it.
func (cl *Client) SessionOf(named *meta.Session) *Session {
	if ss := cl.Current(); ss.Session == named {
		return ss
	}
	return nil
}

// AwaitSession is meta.Cache.AwaitSession with the way to the hub.
func (cl *Client) AwaitSession(ctx context.Context) (*Session, error) {
	return cl.await(func() (*meta.Session, error) { return cl.Meta.AwaitSession(ctx) })
}

// await repeats a wait for a session if another has replaced that session at once.
func (cl *Client) await(wait func() (*meta.Session, error)) (*Session, error) {
	for {
		named, err := wait()
		if err != nil {
			return nil, err
		}
		if ss := cl.SessionOf(named); ss != nil {
			return ss, nil
		}
	}
}
