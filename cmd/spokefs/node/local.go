package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hub/hubnode"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
)

// LocalSite is a hub and a spoke in this process, connected directly. It is for tests and benchmarks of front ends;
// real nodes are started with Start.
type LocalSite struct {
	// Portals has one portal, "main", which exports all of the namespace "main".
	Portals fabric.Portals

	Hub   *hubnode.Hub
	Spoke *spokenode.Node // the first
	dir   string
	log   *slog.Logger
	more  []*spokenode.Node
}

// Local opens a hub in dir/hub and a spoke in dir/spoke, and creates the namespace "main" if it does not exist.
func Local(ctx context.Context, dir string, log *slog.Logger) (*LocalSite, error) {
	text := fmt.Appendf(nil, "[hub]\ndata = %q\n", filepath.Join(dir, "hub"))
	c, err := config.Parse("local", text)
	if err != nil {
		return nil, err
	}
	hub, err := hubnode.Open(ctx, *c.Hub, hubnode.Deps{Host: Host(log)})
	if err != nil {
		return nil, err
	}
	if err := hub.CreateNamespace(ctx, "main"); err != nil && fabric.CodeOf(err) != fabric.Exist {
		return nil, errors.Join(err, hub.Close())
	}
	l := &LocalSite{Hub: hub, dir: dir, log: log}
	if l.Spoke, err = l.openSpoke(ctx, "spoke"); err != nil {
		return nil, errors.Join(err, hub.Close())
	}
	l.Portals = l.Spoke.Site
	return l, nil
}

// Close publishes dirty data until ctx ends, and closes the spokes and the hub.
func (l *LocalSite) Close(ctx context.Context) error {
	var errs []error
	for _, sp := range l.more {
		errs = append(errs, sp.Close(ctx))
	}
	return errors.Join(append(errs, l.Spoke.Close(ctx), l.Hub.Close())...)
}

// Join starts another spoke in dir/name. Close closes it too.
func (l *LocalSite) Join(ctx context.Context, name string) (*spokenode.Node, error) {
	sp, err := l.openSpoke(ctx, name)
	if err == nil {
		l.more = append(l.more, sp)
	}
	return sp, err
}

func (l *LocalSite) openSpoke(ctx context.Context, name string) (*spokenode.Node, error) {
	c, err := config.Parse("local", fmt.Appendf(nil, "[spoke]\ndata = %q\n", filepath.Join(l.dir, name)))
	if err != nil {
		return nil, err
	}
	connector, err := l.Hub.DirectConnector("main", name)
	if err != nil {
		return nil, err
	}
	sp, err := spokenode.Open(*c.Spoke, func(string) spoke.Connector { return connector }, spokenode.Deps{Host: Host(l.log)})
	if err != nil {
		return nil, err
	}
	if err := sp.Attach(ctx, "main"); err != nil {
		return nil, errors.Join(err, sp.Close(ctx))
	}
	sp.Show([]system.Portal{{Name: "main", Namespace: "main", Path: "/"}})
	return sp, nil
}

// Dirty returns the number of files that the first spoke has not published.
func (l *LocalSite) Dirty() (n int) {
	for _, s := range l.Spoke.Namespaces() {
		n += s.Status().Dirty
	}
	return n
}
