package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/hubnode"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
)

// LocalSite is a hub with one spoke beside it, in this process: the smallest whole system. It is
// for tests and trials of front ends; a real node is made by its configuration.
type LocalSite struct {
	// Portals has one portal, "main", of the namespace "main" from its root on.
	Portals fabric.Portals

	Hub   *hubnode.Hub
	Spoke *spokenode.Node // the first
	dir   string
	log   *slog.Logger
	more  []*spokenode.Node
}

// Local opens the hub in dir/hub and the spoke in dir/spoke, and makes the namespace "main" if it
// is not there. What an earlier process left in dir is served again. Close ends it.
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

// Close publishes what is dirty, as long as ctx lasts, and closes both.
func (l *LocalSite) Close(ctx context.Context) error {
	var errs []error
	for _, sp := range l.more {
		errs = append(errs, sp.Close(ctx))
	}
	return errors.Join(append(errs, l.Spoke.Close(ctx), l.Hub.Close())...)
}

// Join starts another spoke beside the hub, in dir/name; Close closes it too.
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
