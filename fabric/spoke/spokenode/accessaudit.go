package spokenode

import (
	"context"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/accesslog"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/disk"
)

// accessSender is an optional interface of a spoke.Connector whose hub keeps an access audit.
type accessSender interface {
	StoreAccesses(ctx context.Context, batch []byte) error
}

// StoreAccesses implements accessSender.
func (r *remoteConnector) StoreAccesses(ctx context.Context, batch []byte) error {
	return r.client.StoreAccesses(ctx, r.namespace, batch)
}

// startRecorder starts the access audit of a namespace. It stays off until showAuditsLocked finds an audited portal.
func (s *Node) startRecorder(name string, dir disk.Dir) (*accesslog.Recorder, error) {
	return accesslog.Start(accesslog.Deps{
		Dir: dir, Wall: s.deps.Wall, Log: s.slog.With("namespace", name),
		Send: func(ctx context.Context, batch []byte) error {
			if hub, ok := s.connector(name).(accessSender); ok {
				return hub.StoreAccesses(ctx, batch)
			}
			return fabric.Unsupported
		},
	})
}

// showAuditsLocked tells each namespace's recorder whether one of its portals is audited.
func (s *Node) showAuditsLocked(portals []system.Portal) {
	for name, a := range s.spokes {
		a.accesses.Set(slices.ContainsFunc(portals, func(p system.Portal) bool { return p.Audit && p.Namespace == name }))
	}
}
