package spokenode

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"sync/atomic"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/accesslog"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/disk"
)

// This file keeps the unpublished writes of a removed namespace out of a later one with the same name.

// detachRemoved stops serving the namespaces that the hub has removed, and discards their unpublished writes.
func (s *Node) detachRemoved(site *system.Site) error {
	var errs []error
	s.mu.Lock()
	all := maps.Clone(s.spokes)
	s.mu.Unlock()
	for name, a := range all {
		if slices.Contains(site.Removed, a.spoke.Info().ID) || site.Generations[name] > a.generation {
			errs = append(errs, s.detach(name, a))
		}
	}
	return errors.Join(errs...)
}

// removeLocked stops serving a namespace, and reports whether the caller is the one who must close it. The
// caller holds s.attaching.
func (s *Node) removeLocked(name string, a *attached) bool {
	s.mu.Lock()
	current := s.spokes[name] == a
	if current {
		delete(s.spokes, name)
	}
	s.mu.Unlock()
	if current {
		s.Site.RemoveAllOf(a.spoke)
	}
	return current
}

func (s *Node) detach(name string, a *attached) error {
	s.attaching.Lock()
	defer s.attaching.Unlock()
	if !s.removeLocked(name, a) {
		return nil
	}
	s.slog.Warn("the namespace was removed at the hub", "namespace", name, "unpublished_files", a.spoke.Status().Dirty)
	a.spoke.Abandon()
	return errors.Join(a.closeJournal(context.Background()), s.forget(name, a.dir))
}

// forget deletes what a node has stored about a namespace.
func (s *Node) forget(name string, dir disk.Dir) error {
	errs := []error{dir.RemoveAll("journal"), dir.RemoveAll(accesslog.SpoolDir)}
	for _, file := range []string{"ticket", "history", "prefetch", "versions"} {
		errs = append(errs, disk.WriteFile(dir, file, nil))
	}
	// The cache goes last, because it takes dir with it if that has nothing else.
	if err := s.purgeCache(name); err != nil { // a broken cache disk must not keep a later namespace from being served
		s.slog.Error("cannot delete the cache of a removed namespace", "namespace", name, "err", err)
	}
	return errors.Join(errs...)
}

// enterGeneration empties a namespace's directory if it belongs to an earlier namespace of the same name.
func (s *Node) enterGeneration(name string, dir disk.Dir, generation uint64) error {
	p, err := disk.ReadFile(dir, "generation")
	stored, _ := strconv.ParseUint(string(p), 10, 64) // there is no file for generation 0
	if err != nil || stored == generation {
		return err
	}
	if stored < generation {
		if err := s.forget(name, dir); err != nil {
			return err
		}
	}
	return disk.WriteFile(dir, "generation", strconv.AppendUint(nil, generation, 10))
}

// sameNamespace is a connector that refuses any namespace but the first that it reached.
type sameNamespace struct {
	spoke.Connector
	id atomic.Uint64
}

// Connect implements spoke.Connector.
func (c *sameNamespace) Connect(ctx context.Context, old namespace.Ticket) (spoke.Link, error) {
	link, err := c.Connector.Connect(ctx, old)
	if err != nil || c.id.CompareAndSwap(0, link.Info.ID) || c.id.Load() == link.Info.ID {
		return link, err
	}
	link.Hub.Close(ctx) // otherwise the session expires
	return spoke.Link{}, &fabric.Error{
		Op: "namespace " + link.Info.Name, Code: fabric.Denied,
		Err: errors.New("it was replaced by another of that name; if this lasts, restart the node"),
	}
}
