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
	"github.com/spokefs/spokefs/fabric/manifest"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/rights"
)

// StartImport has the leader make files of a source's objects, or go on with that. It returns once that is
// logged; Imports tells how it goes. Invalid: the source cannot be listed, and nothing was changed.
func (n *Namespace) StartImport(ctx context.Context, spec namespace.ImportSpec) error {
	if n.deps.Source == nil {
		return fabric.Unsupported
	}
	if _, _, err := n.listSource(ctx, &namespace.Import{ImportSpec: spec}); err != nil {
		return &fabric.Error{Op: "import", Code: fabric.Invalid, Err: err}
	}
	err := n.administer(ctx, &namespace.StartImport{Spec: spec})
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

// Imports lists those of the namespace, as far as this node has applied the log.
func (n *Namespace) Imports() (all []namespace.Import) {
	n.view(func(v kv.View) { all = slices.Collect(namespace.Imports(v)) })
	return all
}

// importer advances each active import in turn, for one term. One that has failed is tried again after Config.Upkeep,
// or when an operator starts any.
func (n *Namespace) importer(reign context.Context) {
	tick := time.NewTicker(n.cfg.Upkeep)
	defer tick.Stop()
	failed := map[namespace.ImportID]bool{}
	for {
		busy := make(chan struct{})
		due := slices.DeleteFunc(n.Imports(), func(i namespace.Import) bool { return !i.Active() || failed[i.ID()] })
		for i := range due {
			failed[due[i].ID()] = !n.importStep(reign, &due[i])
		}
		if len(due) > 0 {
			close(busy)
		}
		select {
		case <-busy:
		case <-tick.C:
			clear(failed)
		case <-n.imports:
			clear(failed)
		case <-reign.Done():
			return
		}
	}
}

// importStep does one step under a session of its own, whose pins end with it. Why it failed goes into the
// log, where the operator sees it from any node.
func (n *Namespace) importStep(ctx context.Context, job *namespace.Import) (ok bool) {
	err := n.withSession(ctx, "(import)", func(ctx context.Context, s *Session) error {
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
	id, after := job.ID(), job.Prefix+job.After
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
		case len(key) > namespace.MaxSourceKey || o.Size < 0 || o.Size > fabric.MaxFileSize ||
			o.ETag == "" && o.Size > 0 || len(o.ETag) > namespace.MaxETag:
			return nil, false, fmt.Errorf("bucket %s lists %q with size %d and ETag %q, which no object can have",
				job.Bucket, o.Key, o.Size, o.ETag)
		}
		tree := manifest.External{Object: id.Object(key, o.ETag, o.Size), Size: o.Size}
		objects = append(objects, namespace.ObjectChange{
			Key: key, ETag: o.ETag, Size: o.Size, Mtime: fabric.Time(o.Modified.UnixNano()), Root: tree.Root(),
		})
		after = o.Key
	}
	return objects, more, nil
}

// importPage imports the next page of the source's listing.
func (s *Session) importPage(ctx context.Context, job namespace.Import) error {
	objects, more, err := s.n.listSource(ctx, &job)
	if err != nil {
		return err
	}
	for {
		var op *namespace.ImportPage
		s.n.view(func(v kv.View) { op = namespace.PlanPage(v, &job, objects, !more) })
		marks, victims := make([]rights.Intent, len(op.Marked)), make([]unlinked, len(op.Marked))
		for i, m := range op.Marked {
			marks[i], victims[i] = rights.Intent{Ino: m.Ino}, unlinked{m.Ino, &op.Marked[i].Holders}
		}
		if err := s.commitExclusive(ctx, marks, op, victims...); err != nil {
			return fmt.Errorf("keys after %q: %w", job.Prefix+job.After, err)
		}
		if objects = objects[op.Listed:]; op.Last || more && len(objects) == 0 {
			return nil
		}
		job.Step, job.After = job.Step+1, op.After
	}
}
