package hubnode

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
)

// purgeWorkers is how many objects of a removed namespace are deleted at once.
const purgeWorkers = 16

// Namespaces implements ops.Node.
func (a namespaceAdmin) Namespaces(ctx context.Context) ([]admin.NamespaceInfo, error) {
	all, err := list(ctx, a.adminBase, "list namespaces", system.Namespaces)
	out := make([]admin.NamespaceInfo, len(all))
	for i, n := range all {
		out[i] = admin.NamespaceInfo{Name: n.Info.Name, ID: fmt.Sprintf("%016x", n.Info.ID), Prefix: packPrefix(n.Info) + "/"}
		out[i].ChunkSize, out[i].Tenant = int64(n.Info.Chunking.Mean), n.Tenant
		if s, err := a.namespaces.get(n.Info.Name); err == nil && s.info.ID == n.Info.ID {
			v, done := s.group.state.View()
			out[i].Bytes, out[i].Files = namespace.Used(v)
			done()
			out[i].Leader = a.cluster.nameOf(s.group.log.Leader().ID)
		}
	}
	return out, err
}

// RemoveNamespace implements ops.Node. The other hub nodes stop the namespace when they see the change.
func (a namespaceAdmin) RemoveNamespace(ctx context.Context, r admin.NamespaceRemoval) (out admin.RemovedNamespace, err error) {
	op := "remove namespace " + r.Name
	if err := a.onlyHub(op); err != nil {
		return out, err
	}
	n, err := a.system.namespaceRecord(ctx, r.Name)
	if err != nil {
		return out, err
	}
	barred := false
	if r.Purge {
		if barred, err = a.barAllSpokes(ctx, op, r); err != nil {
			return out, err
		}
	}
	c := system.Command{RemoveNamespace: &system.Removal{Name: r.Name, ID: n.Info.ID, Force: r.Force}}
	if _, err := a.system.change(ctx, op, c); err != nil {
		return out, err
	}
	ctx = a.life.ctx // the removal has taken effect, so finish it even if the caller has gone
	out = admin.RemovedNamespace{Prefix: packPrefix(n.Info) + "/", Purged: r.Purge}
	err = cmp.Or(a.opener.serveAll(ctx), a.colocated.refresh(ctx))
	if err == nil && r.Purge { // a restore must not bring back a namespace whose content is gone
		err = a.restores.recordAccessChange(ctx, c)
	}
	if err == nil && barred {
		out.Purging, err = a.discardEverywhere(ctx, op, &n)
	}
	if err == nil {
		err = a.bucket.sweep(ctx, &out)
	}
	if err != nil {
		return out, fmt.Errorf("namespace %s was removed, but objects may remain under %s in the bucket: %w", r.Name, out.Prefix, err)
	}
	return out, nil
}

// namespaceRecord reads a namespace from the system group.
func (sg *systemGroup) namespaceRecord(ctx context.Context, name string) (system.Namespace, error) {
	v, done, err := sg.view(ctx)
	if err != nil {
		return system.Namespace{}, err
	}
	defer done()
	n, ok := system.GetNamespace(v, name)
	if !ok {
		return n, &fabric.Error{Op: "namespace " + name, Code: fabric.NotExist}
	}
	return n, nil
}

// sweep counts the objects of a removed namespace, and deletes them if it is to be purged.
func (b *hubBucket) sweep(ctx context.Context, r *admin.RemovedNamespace) error {
	deletes, ctx := errgroup.WithContext(ctx)
	deletes.SetLimit(purgeWorkers)
	for o, err := range b.stored.List(ctx, r.Prefix, "") {
		if err != nil {
			return cmp.Or(deletes.Wait(), err)
		}
		r.Objects, r.Bytes = r.Objects+1, r.Bytes+o.Size
		if r.Purged {
			deletes.Go(func() error { return b.stored.Delete(ctx, o.Key) })
		}
	}
	return deletes.Wait()
}

// dropRemoved stops the namespaces that were removed and deletes their directories, including those left from before
// this node started.
func (o *namespaceOpener) dropRemoved() error {
	v, done := o.system.state.View()
	defer done()
	count := system.GetRemovals(v).Count
	if count == o.removalsSeen.Load() {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	var errs []error
	for _, s := range o.namespaces.all() {
		if system.WasRemoved(v, s.localName) {
			errs = append(errs, o.stopServingLocked(s))
		}
	}
	all, err := o.dir.Dir("namespaces")
	if err != nil {
		return err
	}
	entries, err := all.List()
	for _, e := range entries {
		if system.WasRemoved(v, e.Name) {
			o.cache.purge(e.Name)
			errs = append(errs, all.RemoveAll(e.Name))
		}
	}
	if err = errors.Join(append(errs, err)...); err == nil {
		o.removalsSeen.Store(count)
	}
	return err
}

// purge deletes what this node has cached of a removed namespace, unless a new one already uses that name.
func (c *bucketCache) purge(localName string) {
	name, _, _ := strings.Cut(localName, ".")
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.disks == nil || c.stores[name] != nil {
		return
	}
	if err := c.disks.Purge(name); err != nil {
		c.slog.Error("cannot delete the cache of a removed namespace", "namespace", name, "err", err)
	}
}

// stopServingLocked ends a namespace's sessions and closes its group. The caller holds o.mu.
func (o *namespaceOpener) stopServingLocked(s *served) error {
	name := s.info.Name
	o.namespaces.remove(name)
	s.stop(errRemoved)
	s.done.Wait()
	err := s.group.log.Close()
	s.checkpointing.Lock() // a backup may be reading the state's files
	defer s.checkpointing.Unlock()
	s.removed = true
	if replica, ok := s.group.state.(interface{ Retire() }); ok {
		replica.Retire() // calls of its sessions may still be in flight
	}
	err = errors.Join(err, s.group.state.Close(), o.cache.closeStore(name))
	o.slog.Info("namespace removed", "namespace", name, "objects", packPrefix(s.info)+"/")
	return err
}

// siteNamespaces adds to a site which namespaces its grants refer to, and which were removed.
func siteNamespaces(v kv.View, site *system.Site) {
	site.Removed = system.GetRemovals(v).Recent
	for _, g := range site.Grants {
		if n, _ := system.GetNamespace(v, g.Namespace); n.Generation > 0 {
			if site.Generations == nil {
				site.Generations = map[string]uint64{}
			}
			site.Generations[g.Namespace] = n.Generation
		}
	}
}

var errRemoved = &fabric.Error{Op: "namespace", Code: fabric.NotExist, Err: errors.New("it was removed")}

// whileServed makes a call that ends with errRemoved if the namespace is removed, instead of waiting for a leader that
// will never come.
func (s *served) whileServed(ctx context.Context, call func(context.Context) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()
	err := call(ctx)
	if err != nil && errors.Is(context.Cause(s.ctx), errRemoved) {
		return errRemoved
	}
	return err
}
