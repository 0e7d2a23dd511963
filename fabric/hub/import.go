package hub

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
)

// StartImport has the leader make files of a source's objects, or go on with that. It returns once that is
// logged; Imports tells how it goes. Invalid: the source cannot be listed, and nothing was changed.
func (n *Namespace) StartImport(ctx context.Context, spec namespace.ImportSpec) error {
	return n.startImport(ctx, spec, &namespace.StartImport{Spec: spec})
}

// StartImportWith is StartImport, and also sets the options.
func (n *Namespace) StartImportWith(ctx context.Context, spec namespace.ImportSpec, options namespace.ImportOptions) error {
	return n.startImport(ctx, spec, &namespace.StartImportWith{Spec: spec, Options: options, Began: fabric.Time(n.deps.Wall().UnixNano())})
}

var errNoImportSpace = &fabric.Error{Op: "import", Code: fabric.NoSpace, Err: errors.New("the hub's metadata disk is nearly full")}

func (n *Namespace) startImport(ctx context.Context, spec namespace.ImportSpec, op namespace.Op) error {
	if n.deps.Source == nil {
		return fabric.Unsupported
	}
	if n.space() != SpaceEnough {
		return errNoImportSpace
	}
	if _, _, err := n.listSource(ctx, &namespace.Import{ImportSpec: spec}); err != nil {
		return &fabric.Error{Op: "import", Code: fabric.Invalid, Err: err}
	}
	err := n.administer(ctx, op)
	select {
	case n.imports <- struct{}{}:
	default:
	}
	return err
}

// PauseImport lets an import rest until it is started again. NotExist: there is none.
func (n *Namespace) PauseImport(ctx context.Context, id namespace.ImportID) error {
	return n.administer(ctx, &namespace.HaltImport{ID: id, Pause: true})
}

// MoveImport lets an import follow its renamed directory.
func (n *Namespace) MoveImport(ctx context.Context, id namespace.ImportID, to string) error {
	return n.administer(ctx, &namespace.MoveImport{ID: id, Path: to})
}

// Imports lists those of the namespace, as far as this node has applied the log.
func (n *Namespace) Imports() (all []namespace.Import) {
	n.view(func(v kv.View) {
		for job := range namespace.Imports(v) {
			job.Exclude = namespace.GetExcludes(v, job.ID())
			all = append(all, job)
		}
	})
	return all
}

// importer advances each active import in turn, for one term. One that has failed is tried again after Config.Upkeep,
// or when an operator starts any.
func (n *Namespace) importer(leaderCtx context.Context) {
	tick := time.NewTicker(n.cfg.Upkeep)
	defer tick.Stop()
	failed := map[namespace.ImportID]bool{}
	worked := map[namespace.ImportID]fabric.Instant{}
	for {
		busy := make(chan struct{})
		due := slices.DeleteFunc(n.Imports(), func(i namespace.Import) bool { return !i.Active() || failed[i.ID()] })
		for i := range due {
			ok := n.importStep(leaderCtx, &due[i])
			failed[due[i].ID()] = !ok
			worked[due[i].ID()] = n.deps.Boot()
		}
		if len(due) > 0 {
			close(busy)
		}
		select {
		case <-busy:
		case <-tick.C:
			clear(failed)
			n.startDueImports(leaderCtx, worked)
		case <-n.imports:
			clear(failed)
		case <-leaderCtx.Done():
			return
		}
	}
}

// importRest is the least time between two runs of a schedule, in which a command that waits sees that its run is done.
const importRest = 2 * time.Second

// startDueImports starts the runs that schedules ask for. worked has the time of each import's last step.
func (n *Namespace) startDueImports(ctx context.Context, worked map[namespace.ImportID]fabric.Instant) {
	for _, job := range n.Imports() {
		now := fabric.Time(n.deps.Wall().UnixNano())
		// Half a tick early, so that a period of whole ticks does not take one more.
		if !job.Due(now+fabric.Time(n.cfg.Upkeep/2)) || n.deps.Boot().Sub(worked[job.ID()]) < importRest {
			continue
		}
		err := n.administer(ctx, &namespace.StartImportWith{Spec: job.ImportSpec, Options: job.ImportOptions, Began: now, Step: job.Step})
		if err != nil && ctx.Err() == nil {
			n.deps.Slog.Warn("cannot start a scheduled import; will retry", "bucket", job.Bucket, "prefix", job.Prefix, "err", err)
		}
	}
}

// importStep does one step under a session of its own, whose pins end with it. Why it failed goes into the
// log, where the operator sees it from any node.
func (n *Namespace) importStep(ctx context.Context, job *namespace.Import) (ok bool) {
	err := n.withSession(ctx, "(import)", func(ctx context.Context, s *Session) error {
		if n.space() != SpaceEnough {
			return errNoImportSpace
		}
		if job.Stage == namespace.ImportListing {
			return s.importPage(ctx, *job)
		}
		return s.migrate(ctx, job)
	})
	if err == nil || errors.Is(err, fabric.Precondition) { // overtaken: the next step sees by what
		return true
	}
	if ctx.Err() != nil {
		return false
	}
	why := fmt.Sprintf("%.2000s", err)
	if why != job.Error {
		err = errors.Join(err, n.administer(ctx, &namespace.HaltImport{ID: job.ID(), Error: why}))
		n.deps.Slog.Warn("an import has failed, and is tried again", "bucket", job.Bucket, "prefix", job.Prefix, "err", err)
	}
	return false
}

// listSource returns the objects that follow an import's cursor. A listing out of order is refused, since
// what it skips would be taken for deleted.
func (n *Namespace) listSource(ctx context.Context, job *namespace.Import) (objects []namespace.ObjectChange, more bool, err error) {
	src, err := n.deps.Source(job.Bucket)
	if err != nil {
		return nil, false, err
	}
	id := job.ID()
	after := job.Prefix + job.After
	page, more, err := src.List(ctx, job.Prefix, after)
	if err != nil {
		return nil, false, err
	}
	for _, o := range page {
		key, inside := strings.CutPrefix(o.Key, job.Prefix)
		switch {
		case inside && key == "": // the marker of the prefix itself
			continue
		case !inside || o.Key <= after:
			return nil, false, fmt.Errorf("bucket %s lists %q after %q: only buckets that list in byte order can be imported",
				job.Bucket, o.Key, after)
		}
		c, err := changeOf(job, id, key, &o)
		if err != nil {
			return nil, false, err
		}
		objects = append(objects, c)
		after = o.Key
	}
	return objects, more, nil
}

// changeOf checks and converts a listed object. The entries of a directory are left to inspectPage.
func changeOf(job *namespace.Import, id namespace.ImportID, key string, o *storage.SourceObject) (namespace.ObjectChange, error) {
	c := namespace.ObjectChange{Key: key, ETag: o.ETag, Size: o.Size, Mtime: fabric.Time(o.Modified.UnixNano())}
	if job.OfDirectory() {
		return c, nil
	}
	isValidSize := o.Size >= 0 && o.Size <= fabric.MaxFileSize
	lacksETag := o.ETag == "" && o.Size > 0
	isTooLong := len(key) > namespace.MaxSourceKey || len(o.ETag) > namespace.MaxETag
	if !isValidSize || lacksETag || isTooLong {
		return c, fmt.Errorf("bucket %s lists %q with size %d and ETag %q, which no object can have", job.Bucket, o.Key, o.Size, o.ETag)
	}
	return withRoot(id, c), nil
}

func withRoot(id namespace.ImportID, c namespace.ObjectChange) namespace.ObjectChange {
	c.Root = manifest.External{Object: id.Object(c.Key, c.ETag, c.Size), Size: c.Size}.Root()
	return c
}

// importPage imports the next page of the source's listing.
func (s *Session) importPage(ctx context.Context, job namespace.Import) error {
	objects, more, err := s.n.listIncluded(ctx, job)
	if err != nil {
		return err
	}
	if job.Metadata && job.After == "" {
		top, err := s.n.topObject(ctx, &job)
		if err != nil {
			return err
		}
		objects = append(top, objects...)
	}
	for limit := len(objects); ; {
		some := objects[:min(limit, len(objects))]
		endsListing := !more && len(some) == len(objects)
		op := &namespace.SourcePage{Page: s.n.planPage(&job, some, endsListing)}
		err := s.commitPage(ctx, &job, op)
		if errors.Is(err, fabric.TooBig) && op.Page.Listed > 1 { // with its links and extended attributes
			limit = int(op.Page.Listed / 2)
			continue
		}
		if err != nil {
			return fmt.Errorf("keys after %q: %w", job.Prefix+job.After, err)
		}
		objects = objects[op.Page.Listed:]
		needsNextListing := more && len(objects) == 0
		if op.Page.Last || needsNextListing {
			return nil
		}
		job.Step++
		job.After = op.Page.After
	}
}

// commitPage adds the metadata to a planned page, and commits it.
func (s *Session) commitPage(ctx context.Context, job *namespace.Import, page *namespace.SourcePage) (err error) {
	switch {
	case job.OfDirectory():
		err = s.n.inspectPage(ctx, job, page)
	case job.Metadata:
		page.Entries, err = s.n.describeChanges(ctx, job, page.Page.Changes)
	}
	if err != nil {
		return err
	}
	op, err := s.prepareMerge(ctx, job, page)
	if err != nil {
		return err
	}
	marked := op.Source.Page.Marked
	intents := make([]rights.Intent, len(marked))
	victims := make([]unlinked, len(marked))
	for i, m := range marked {
		intents[i] = rights.Intent{Ino: m.Ino}
		victims[i] = unlinked{m.Ino, &marked[i].Holders}
	}
	return s.commitExclusive(ctx, intents, op, victims...)
}
