package hub

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

const (
	examplePaths = 5       // in a status or an error
	maxSurveyed  = 1 << 20 // retired objects that one survey can forget
	forgetBatch  = 4096
	surveyRest   = 100 // times as long as the last survey took, since it reads all inodes
)

// lostAtSource asks the source whether it lacks an object.
func (n *Namespace) lostAtSource(ctx context.Context, id storage.ObjectID) (bool, error) {
	o, err := n.object(ctx, storage.Address{Object: id}.Ref(0))
	if err == nil {
		err = o.readQuietly(ctx, storage.Scrub, nil, 0)
	}
	if unreadable(err) {
		return errors.Is(err, storage.ErrChanged), nil
	}
	return false, err
}

// CheckImports lists the sources that files depend on, and returns up to limit paths of the files whose content they no
// longer have. A source that cannot be listed is an error, but the others are still checked.
func (n *Namespace) CheckImports(ctx context.Context, limit int) (paths []string, err error) {
	v, done := n.deps.State.View()
	defer done()
	unlisted := map[storage.ObjectID]bool{}
	needed := map[namespace.ImportID]bool{}
	for _, id := range namespace.ReferencedObjects(v) {
		o, _ := namespace.GetObject(v, id)
		unlisted[id] = true
		needed[o.Import] = true
	}
	var outages error
	for _, job := range n.Imports() {
		id := job.ID()
		job.After = ""
		for more := needed[id]; more; {
			var objects []namespace.ObjectChange
			objects, more, err = n.listIncluded(ctx, job)
			if err != nil {
				examples := namespace.DependentPaths(v, examplePaths, func(object storage.ObjectID) bool {
					o, _ := namespace.GetObject(v, object)
					if o.Import == id {
						delete(unlisted, object)
					}
					return o.Import == id
				})
				source := storage.SourceLocation(job.Bucket, job.Prefix)
				if len(examples) > 0 { // otherwise only scheduled snapshots do
					outages = errors.Join(outages, fmt.Errorf("list %s, which files such as %q depend on: %w", source, examples, err))
				}
				err = nil
				break
			}
			for _, c := range objects {
				delete(unlisted, id.Object(c.Key, c.ETag, c.Size))
				job.After = c.Key
			}
		}
	}
	if len(unlisted) == 0 {
		return nil, outages
	}
	paths = namespace.DependentPaths(v, limit, func(id storage.ObjectID) (lost bool) {
		if unlisted[id] && err == nil {
			lost, err = n.lostAtSource(ctx, id)
		}
		return lost
	})
	return paths, errors.Join(outages, err)
}

// LostImports returns a few paths of files whose content the leader knows to be gone from their source.
func (n *Namespace) LostImports() []string {
	if paths := n.lostImports.Load(); paths != nil {
		return *paths
	}
	return nil
}

// surveyor keeps LostImports up to date and forgets the objects that nothing needs, for one term.
func (n *Namespace) surveyor(ctx context.Context) {
	defer n.lostImports.Store(nil)
	var surveyed namespace.Revision
	for rest := n.cfg.Upkeep; ; {
		if !retry.Sleep(ctx, rest) {
			return
		}
		began := n.deps.Boot()
		v, done := n.deps.State.View()
		var unused []storage.ObjectID
		if now := namespace.CurrentRevision(v); now != surveyed {
			unused = n.survey(ctx, v, surveyed == namespace.Revision{} && len(n.Imports()) > 0)
			surveyed = now
		}
		done()
		rest = max(n.cfg.Upkeep, surveyRest*n.deps.Boot().Sub(began))
		for some := range slices.Chunk(unused, forgetBatch) {
			if err := n.administer(ctx, &namespace.ForgetObjects{Objects: some}); err != nil {
				break // the next survey finds them again
			}
		}
	}
}

// survey returns retired objects that no inode refers to. Unless always is set, it reads no inodes if there is no sign of a loss.
func (n *Namespace) survey(ctx context.Context, v kv.View, always bool) []storage.ObjectID {
	unused := map[storage.ObjectID]bool{}
	for id := range namespace.RetiredObjects(v) {
		unused[id] = true
		if len(unused) == maxSurveyed {
			break
		}
	}
	if len(unused) == 0 && !always && len(n.LostImports()) == 0 {
		return nil
	}
	var outage error
	confirmed := 0
	paths := namespace.DependentPaths(v, examplePaths, func(id storage.ObjectID) (lost bool) {
		delete(unused, id)
		if ctx.Err() != nil || !namespace.ObjectOutdated(v, id) {
			return false
		}
		o, _ := namespace.GetObject(v, id)
		job, _ := namespace.GetImport(v, o.Import)
		isMigrated := !o.Root.IsZero()
		isBucket := !job.OfDirectory()
		answerMatters := !isMigrated && confirmed != examplePaths
		savesRequest := isBucket && !answerMatters // a bucket charges for each question
		if outage != nil || savesRequest {
			return !isMigrated
		}
		lost, outage = n.lostAtSource(ctx, id) // a file may only have grown, and an object may be back
		if lost && isBucket {
			confirmed++
		}
		return lost || outage != nil
	})
	n.lostImports.Store(&paths)
	return slices.Collect(maps.Keys(unused))
}

// FinishImport ends an import whose source may be deleted, and otherwise fails with Precondition and the reason. force gives
// up what was not imported or is lost already, but never a file that can be read. It also keeps what the source has deleted.
func (n *Namespace) FinishImport(ctx context.Context, id namespace.ImportID, force bool) error {
	v, done := n.deps.State.View()
	defer done()
	job, known := namespace.GetImport(v, id)
	if !known {
		return fabric.NotExist
	}
	// Only a run or a copy of a dependent file makes a new one. So if this view has none, the op need only check the step.
	var outage error
	paths := namespace.DependentPaths(v, examplePaths, func(object storage.ObjectID) bool {
		o, known := namespace.GetObject(v, object)
		if known && o.Import != id {
			return false
		}
		lost := false
		if force && outage == nil {
			lost, outage = n.lostAtSource(ctx, object)
		}
		return !lost
	})
	var why error
	switch {
	case len(paths) > 0 && outage != nil:
		why = fmt.Errorf("it is unreachable, but may have files such as %q: bring it back, or remove them or their snapshots", paths)
	case len(paths) > 0:
		why = fmt.Errorf("files such as %q are not migrated: migrate them, or remove them or their snapshots; "+
			"--force gives up those that the source has lost", paths)
	case force:
	case job.Stage != namespace.ImportDone || job.Added+job.Updated+job.Migrated > 0:
		why = errors.New("the last run has not shown the source to be unchanged: stop its writers, and try again")
	case job.Skipped > 0:
		why = fmt.Errorf("the import has left out %s, such as %s. To accept that, use --exclude patterns or --force",
			plural.Count(job.Skipped, "object"), job.Notes[0])
	}
	if why != nil {
		return &fabric.Error{Op: "the source is still needed", Code: fabric.Precondition, Err: errors.Join(why, outage)}
	}
	if !force {
		if err := n.checkNoLeftovers(v, &job); err != nil {
			return err
		}
	}
	return n.administer(ctx, &namespace.EndImport{ID: id, Step: job.Step})
}

// namedLeftovers is how many leftovers an error names.
const namedLeftovers = 20

// checkNoLeftovers fails if the tree has migrated files that the source has deleted since. Only the operator knows whether
// the source was emptied on purpose, so the hub removes none.
func (n *Namespace) checkNoLeftovers(v kv.View, job *namespace.Import) error {
	var paths []string
	excludes := namespace.GetExcludes(v, job.ID())
	for _, key := range namespace.ImportLeftovers(v, job) {
		if excludedPart(excludes, key) == "" {
			paths = append(paths, "/"+job.Dir()+key)
		}
	}
	if len(paths) == 0 {
		return nil
	}
	named := fmt.Sprintf("%q", paths[:min(len(paths), namedLeftovers)])
	if len(paths) > namedLeftovers {
		named += " and those in the hub's log"
		for _, p := range paths {
			n.deps.Slog.Info("the source has deleted a migrated path", "bucket", job.Bucket, "prefix", job.Prefix, "path", p)
		}
	}
	return &fabric.Error{Op: "the tree differs from the source", Code: fabric.Precondition, Err: fmt.Errorf(
		"the source has deleted or renamed %d paths since they were migrated: %s. Remove them, or keep them with --force",
		len(paths), named)}
}
