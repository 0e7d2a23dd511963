package spokenode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/cache/journal"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/accesslog"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/storage/disk"
)

// This file purges the namespaces that residency rules bar the node's spoke from.

// keptWithJournal is what a namespace's directory needs so that its journal can be published later.
var keptWithJournal = []string{"journal", "journal-copy", "history", "generation"}

// Purge describes a namespace that is being purged.
type Purge struct {
	Namespace string // as in Node.Namespaces
	// Gone reports whether a portal may have been the namespace's: it is of that hub, and no longer served.
	Gone func(portal string) bool
}

// OnPurge sets the function that removes what the node's owner has of a namespace, such as mounts and pins. It may be
// called again for the same one. Until it is set, the node purges but does not confirm that to the hub.
func (s *Node) OnPurge(f func(Purge) error) { s.onPurge.Store(&f) }

// root returns the node that has the cache and the front ends.
func (s *Node) root() *Node {
	if s.deps.within != nil {
		return s.deps.within
	}
	return s
}

// BarredPortal reports whether a residency rule keeps the node from serving a portal that it is granted.
func (s *Node) BarredPortal(portal string) bool {
	for name, h := range s.hubs() {
		if own, ok := strings.CutPrefix(portal, name+"-"); ok && h.BarredPortal(own) {
			return true
		}
	}
	return slices.ContainsFunc(s.purgeOrders(), func(o wire.PurgeOrder) bool { return slices.Contains(o.Portals, portal) })
}

func (s *Node) purgeOrders() []wire.PurgeOrder {
	if all := s.barred.Load(); all != nil {
		return *all
	}
	return nil
}

// PublishWrites returns when the hub has the node's writes to a namespace of its own hub. "" stands for all namespaces, those
// of further hubs too.
func (s *Node) PublishWrites(ctx context.Context, namespace string) error {
	if namespace == "" {
		var errs []error
		for _, sp := range s.Namespaces() {
			errs = append(errs, sp.FlushAll(ctx))
		}
		return errors.Join(errs...)
	}
	if sp := s.ownNamespaces()[namespace]; sp != nil {
		return sp.FlushAll(ctx)
	}
	return nil
}

// followRules asks the hub what the node is barred from, purges that, and reports the result. site is empty if the node
// is revoked. The caller holds r.refreshing.
func (r *Remote) followRules(ctx context.Context, site *system.Site) error {
	have, err := r.ungranted(site)
	if err != nil {
		return err
	}
	orders, err := r.client.Purges(ctx, wire.PurgeRequest{Have: have})
	if err != nil {
		return err
	}
	r.barred.Store(&orders)
	var reports []wire.PurgeReport
	for _, o := range orders {
		if !o.Due || !isPlainName(o.Namespace) {
			continue
		}
		report, err := r.purgeIfChanged(site, o)
		if errors.Is(err, errNotYet) {
			continue
		} else if err != nil {
			report.Problem = err.Error()
		}
		r.logPurge(report)
		reports = append(reports, report)
	}
	if len(reports) == 0 {
		return nil
	}
	updated, err := r.client.Purges(ctx, wire.PurgeRequest{Reports: reports}) // readers may still have &orders
	if err != nil {
		return err
	}
	r.barred.Store(&updated)
	for _, o := range updated {
		if !o.Due {
			delete(r.discarded, o.Namespace)
		}
	}
	return nil
}

// isPlainName keeps an attached hub from naming the cache of another hub.
func isPlainName(namespace string) bool {
	return namespace != "" && !strings.ContainsAny(namespace, "./")
}

// ungranted lists the namespaces that the node has a directory for, but no grant.
func (r *Remote) ungranted(site *system.Site) (names []string, err error) {
	all, err := r.Private().Dir(namespacesDir)
	if err != nil {
		return nil, err
	}
	entries, err := all.List()
	granted := system.Spoke{Grants: site.Grants}
	for _, e := range entries {
		if _, ok := granted.Granted(e.Name); e.IsDir && !ok && isPlainName(e.Name) {
			names = append(names, e.Name)
		}
	}
	return names, err
}

// errNotYet means that a purge needs another round, which is no problem.
var errNotYet = errors.New("not yet")

// purgeInput is what the result of a purge depends on, if it had no problem.
type purgeInput struct {
	barred  fabric.Time
	discard bool
	copies  int
}

// purgeIfChanged spares a node that keeps unpublished writes from reading its journals at each refresh.
func (r *Remote) purgeIfChanged(site *system.Site, o wire.PurgeOrder) (wire.PurgeReport, error) {
	input := purgeInput{barred: o.Barred, discard: o.Discard}
	if r.receiver != nil {
		input.copies = len(r.receiver.Copies())
	}
	r.mu.Lock()
	last := r.purges[o.Namespace]
	r.mu.Unlock()
	if last.Files > 0 && r.purgeInputs[o.Namespace] == input {
		return last, nil
	}
	report, err := r.purge(site, o)
	if delete(r.purgeInputs, o.Namespace); err == nil {
		r.purgeInputs[o.Namespace] = input
	}
	return report, err
}

// purge removes all that the node has of a namespace, except journals with unpublished writes unless those are to be
// discarded. It goes as far as it can despite errors.
func (r *Remote) purge(site *system.Site, o wire.PurgeOrder) (wire.PurgeReport, error) {
	report := wire.PurgeReport{Namespace: o.Namespace, Barred: o.Barred}
	errs := []error{r.expel(o.Namespace)}
	if f := r.root().onPurge.Load(); f != nil {
		errs = append(errs, (*f)(Purge{r.qualified(o.Namespace), r.gone(site)}))
	} else {
		errs = append(errs, errNotYet)
	}
	// keep decides about one journal.
	keep := func(dir disk.Dir) (bool, error) {
		files, bytes, err := journal.Unpublished(dir, o.Namespace)
		if o.Discard {
			r.discarded[o.Namespace] += files
			return false, nil
		}
		report.Files += files
		report.Bytes += bytes
		return files > 0 || err != nil, err
	}
	if r.receiver != nil {
		busy, err := r.receiver.Purge(o.Namespace, keep)
		if errs = append(errs, err); busy {
			errs = append(errs, errNotYet)
		}
	}
	errs = append(errs, r.purgeCache(o.Namespace), r.purgeDirectory(o.Namespace, keep))
	report.Discarded = r.discarded[o.Namespace]
	return report, errors.Join(errs...)
}

// expel stops serving a namespace, and leaves its journal as it is.
func (s *Node) expel(namespace string) error {
	s.attaching.Lock()
	defer s.attaching.Unlock()
	a := s.spokes[namespace] // writers hold both mutexes
	if a == nil || !s.removeLocked(namespace, a) {
		return nil
	}
	a.spoke.Expel()
	return a.closeJournal(context.Background())
}

func (s *Node) purgeCache(namespace string) error {
	return errors.Join(s.cache.Purge(s.qualified(namespace)+standInSuffix), s.cache.Purge(s.qualified(namespace)))
}

// purgeDirectory removes a namespace's directory, or all of it that its journal does not need.
func (s *Node) purgeDirectory(namespace string, keep func(journal disk.Dir) (bool, error)) error {
	all, err := s.Private().Dir(namespacesDir)
	if err != nil {
		return err
	}
	if _, err := all.Stat(namespace); errors.Is(err, fs.ErrNotExist) {
		return all.Sync() // an earlier round may have failed there
	}
	dir, err := all.Dir(namespace)
	if err != nil {
		return err
	}
	if _, err := dir.Stat(accesslog.SpoolDir); err == nil { // what an earlier process has not sent
		if recorder, err := s.startRecorder(namespace, dir); err == nil {
			recorder.Close(context.Background())
		}
	}
	journalDir, err := dir.Dir("journal")
	if err != nil {
		return err
	}
	kept, err := keep(journalDir)
	if !kept {
		return errors.Join(all.RemoveAll(namespace), all.Sync())
	}
	entries, listErr := dir.List()
	errs := []error{err, listErr}
	for _, e := range entries {
		if !slices.Contains(keptWithJournal, e.Name) {
			errs = append(errs, dir.RemoveAll(e.Name), dir.Sync())
		}
	}
	return errors.Join(errs...)
}

// gone returns Purge.Gone. It goes by the hub's list, because the node may not serve the other namespaces yet.
func (r *Remote) gone(site *system.Site) func(portal string) bool {
	listed := func(site *system.Site, name string) bool {
		return slices.ContainsFunc(site.Portals, func(p system.Portal) bool { return p.Name == name })
	}
	return func(portal string) bool {
		if r.deps.within != nil {
			own, ok := strings.CutPrefix(portal, r.deps.hubName+"-")
			return ok && !listed(site, own) && !listed(r.deps.within.Announced(), portal)
		}
		attached := slices.ContainsFunc(slices.Collect(maps.Keys(r.Spoke.hubs())), func(name string) bool {
			return strings.HasPrefix(portal, name+"-")
		})
		barred := slices.ContainsFunc(r.purgeOrders(), func(o wire.PurgeOrder) bool { return slices.Contains(o.Portals, portal) })
		return barred || !attached && !listed(site, portal)
	}
}

// logPurge logs a report unless it is the same as the last.
func (r *Remote) logPurge(report wire.PurgeReport) {
	r.mu.Lock()
	same := r.purges[report.Namespace] == report
	r.purges[report.Namespace] = report
	r.mu.Unlock()
	switch log := r.slog.With("namespace", report.Namespace); {
	case same:
	case report.Problem != "":
		log.Error("a residency rule bars this spoke, but the purge has failed; will retry", "err", report.Problem)
	case report.Files > 0:
		log.Warn("a residency rule bars this spoke; all is purged but the journal, which has unpublished writes",
			"unpublished_files", report.Files)
	default:
		log.Warn("a residency rule bars this spoke; the namespace is purged", "discarded_files", report.Discarded)
	}
}

// purgeProblems describes the purges that are stuck.
func (s *Node) purgeProblems() (problems []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, o := range s.purgeOrders() {
		switch report := s.purges[o.Namespace]; {
		case !o.Due || report.Barred != o.Barred:
		case report.Problem != "":
			problems = append(problems,
				fmt.Sprintf("cannot purge namespace %s, which a residency rule bars: %s", o.Namespace, report.Problem))
		case report.Files > 0:
			problems = append(problems, fmt.Sprintf("a residency rule bars namespace %s, and this node has unpublished writes to %s: "+
				"see 'spokefs residency show %[1]s' at the hub", o.Namespace, plural.Count(report.Files, "file")))
		}
	}
	return problems
}

// refusedByHub stops serving after the hub has refused the node. It still purges, if a rule says so.
func (r *Remote) refusedByHub(ctx context.Context) {
	r.applyGrants(nil)
	r.keys.Store(nil)
	r.announced.Store(nil)
	r.Show(nil)
	if err := r.followRules(ctx, &system.Site{}); err != nil && fabric.CodeOf(err) != fabric.Unsupported {
		r.slog.Debug("cannot ask what to purge", "err", err)
	}
}
