package node

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke/hints/ownjobs"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/prefetch"
)

// SubmitPlan implements ops.Node. Whoever can open the socket can read every file as root, so
// paths are resolved as root.
func (p *Process) SubmitPlan(ctx context.Context, r io.Reader) (admin.PlanResult, error) {
	text, err := io.ReadAll(io.LimitReader(r, plan.MaxBytes+1))
	if err != nil {
		return admin.PlanResult{}, err
	}
	doc, err := plan.Parse(text, "")
	if err != nil {
		return admin.PlanResult{}, err
	}
	if doc.Portal == "" {
		names := p.spoke.Site.Names()
		if len(names) != 1 {
			return admin.PlanResult{}, fmt.Errorf("plan: %w: portal is required; this node has %q", fabric.Invalid, names)
		}
		doc.Portal = names[0]
	}
	result, err := readerRequests{p}.Submit(ctx, &plan.Reader{Portal: doc.Portal, Who: fabric.Root()}, doc)
	return admin.PlanResult(result), err
}

// readerRequests implements planfs.Prefetcher.
type readerRequests struct{ p *Process }

func (q readerRequests) Report(ctx context.Context, r *plan.Reader) (any, error) {
	portal, s, err := q.p.spoke.Site.PortalAndSpoke(r.Portal)
	if err != nil {
		return nil, fmt.Errorf("jobs: portal %.80q: %w", r.Portal, err)
	}
	all, err := s.PrefetchReport(ctx)
	if err != nil {
		return nil, err
	}
	return ownjobs.Select(ctx, portal, r, all, &q.p.planDirs)
}

func (q readerRequests) Submit(ctx context.Context, r *plan.Reader, doc *plan.Document) (plan.Result, error) {
	portal, s, err := q.p.spoke.Site.PortalAndSpoke(r.Portal)
	if err != nil {
		return plan.Result{}, fmt.Errorf("plan: portal %.80q: %w", r.Portal, err)
	}
	who, err := r.Confine(doc)
	if err != nil {
		return plan.Result{}, err
	}
	files, result, err := doc.Resolve(ctx, portal.As(who))
	if err != nil {
		return plan.Result{}, err
	}
	if r.Who.UID != 0 {
		result.Job = fmt.Sprintf("%s@%d", result.Job, r.Who.UID)
	}
	job := result.Job + ownjobs.Tag(r)
	resolved := prefetch.Plan{Job: job, Files: make([]prefetch.PlanFile, len(files))}
	for i, f := range files {
		resolved.Files[i] = prefetch.PlanFile{Ino: f.Ino, Parent: f.Parent, Size: f.Size, Off: f.Off, Len: f.Len}
	}
	if doc.Unplanned != "" {
		resolved = prefetch.Plan{Job: job, Root: files[0].Ino, Unplanned: doc.Unplanned}
	}
	if err := s.SubmitPlan(resolved); fabric.CodeOf(err) == fabric.Internal { // the prefetcher's limits carry no code
		return plan.Result{}, fmt.Errorf("plan: %w: %w", fabric.Invalid, err)
	} else if err != nil {
		return plan.Result{}, err
	}
	if len(files) > 0 {
		q.p.planDirs.Note(job, cmp.Or(r.Dir, files[0].Parent))
	}
	return result, nil
}
