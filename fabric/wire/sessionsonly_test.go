package wire

import (
	"context"
	"net"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// sessionsOnly is the rest of Deps for a hub that has nothing but sessions. Package hubnode tests those calls.
type sessionsOnly struct{}

func (sessionsOnly) Greet(fabric.Versions) error {
	return nil
}

func (sessionsOnly) Proof() string {
	return ""
}

func (sessionsOnly) CheckProof(string) error {
	return nil
}

func (sessionsOnly) Position(string) (Position, bool) {
	return Position{}, false
}

func (sessionsOnly) StoreAccesses(context.Context, identity.Peer, string, []byte) error {
	return fabric.Unsupported
}

func (sessionsOnly) Purges(context.Context, identity.Peer, PurgeRequest) ([]PurgeOrder, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) DiskKey(context.Context, identity.Peer, DiskKeyRequest) ([]byte, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) SnapshotTimes(context.Context, identity.Peer, string) ([]byte, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) SnapshotRoots(context.Context, identity.Peer, string) ([]byte, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) RestoreQuota(context.Context, identity.Peer, []byte) error {
	return fabric.Unsupported
}

func (sessionsOnly) TakeUndoSnapshot(context.Context, identity.Peer, []byte) ([]byte, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) RecordKeyUses(context.Context, identity.Peer, []byte) error {
	return fabric.Unsupported
}

func (sessionsOnly) JournalCopy(context.Context, identity.Peer, JournalCopy) error {
	return fabric.Unsupported
}

func (sessionsOnly) Locate(context.Context, identity.Peer, string, []storage.Ref) ([]direct.Range, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) Registry(identity.Peer, string, fabric.SessionID) (direct.Registry, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) CheckSignIn(context.Context, identity.Peer, []byte) ([]byte, error) {
	return nil, fabric.Unsupported
}

func (sessionsOnly) RecordLastTraffic(identity.Peer, LastTraffic) {}

func (sessionsOnly) AcceptTunnel(context.Context, identity.Peer, net.Conn) error {
	return fabric.Unsupported
}

func (sessionsOnly) OpenStandIn(
	context.Context, identity.Peer, fabric.Versions, JournalCopy,
) (Session, namespace.Ticket, namespace.Info, rights.Lease, error) {
	return nil, namespace.Ticket{}, namespace.Info{}, rights.Lease{}, fabric.Unsupported
}
