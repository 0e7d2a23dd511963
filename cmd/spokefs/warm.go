package main

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/plural"
)

type warmCmd struct {
	Start  warmStart  `cmd:"" default:"withargs" help:"Fetch a subtree into the cache; 'start' may be left out."`
	List   warmList   `cmd:"" help:"List pins and warm-up jobs."`
	Wait   warmWait   `cmd:"" help:"Show a job's progress until it ends."`
	Cancel warmCancel `cmd:"" help:"Stop a job. What it has fetched stays cached."`
	Resume warmResume `cmd:"" help:"Run a job again, fetching only what is missing."`
}

// subtreeArg is the argument of the commands that work on a subtree.
type subtreeArg struct {
	target
	output
	Path string `arg:"" help:"PORTAL:/PATH, or a path on a mount."`
}

func (a subtreeArg) subtree(ctx context.Context) (admin.Subtree, error) {
	p, err := a.resolve(ctx, a.Path, follow|atSpoke)
	return admin.Subtree{Portal: p.portal, Path: p.path}, err
}

// possibleSites lists the spokes that somebody may have meant who is logged in and has named no node. Otherwise it returns "".
func (t target) possibleSites(ctx context.Context) string {
	if hub, _ := t.remote(); hub == nil || t.Node != "" {
		return ""
	}
	spokes, _ := t.node().Spokes(ctx) // the command itself reports a hub that cannot be reached
	var names []string
	for _, s := range spokes {
		if !s.Revoked {
			names = append(names, s.Name)
		}
	}
	return strings.Join(names, ", ")
}

// cacheNode is spokeNode, and warns if it is the hub's although a site may be meant.
func (t target) cacheNode(ctx context.Context) *admin.Client {
	if sites := t.possibleSites(ctx); sites != "" {
		notef("this is about the hub's own cache; for a site's, pass --node with a spoke (%s)", sites)
	}
	return t.spokeNode()
}

// start starts a job and, unless detach is set, follows it to its end.
func (a subtreeArg) start(ctx context.Context, r admin.WarmRequest, detach bool) (err error) {
	if r.Subtree, err = a.subtree(ctx); err != nil {
		return err
	}
	if sites := a.possibleSites(ctx); sites != "" {
		return fmt.Errorf("at which site? Pass --node with a spoke (%s), or with a hub node for the hub's own cache", sites)
	}
	job, err := a.spokeNode().Warm(ctx, r)
	if err != nil {
		return err
	}
	if detach {
		return a.show(job, func() { printLine(job.ID) })
	}
	return a.followWarm(ctx, a.spokeNode(), job.ID, !r.Pin)
}

// filters are the flags that select the files of a subtree.
type filters struct {
	Include []string `sep:"none" placeholder:"PATTERN" help:"Fetch only files that match, e.g. '*.jpg'. May be repeated."`
	Exclude []string `sep:"none" placeholder:"PATTERN" help:"Skip files and directories that match. May be repeated."`
}

type warmStart struct {
	subtreeArg
	filters
	Budget config.Size `help:"Take files in sorted order up to this size, e.g. 50GiB."`
	Site   bool        `help:"Fill the site's shared cache: each node fetches its share."`
	Detach bool        `help:"Print the job's ID and return at once."`
}

// Run implements the command.
func (c *warmStart) Run(ctx context.Context) error {
	return c.start(ctx, admin.WarmRequest{Include: c.Include, Exclude: c.Exclude, Budget: c.Budget.Bytes, Site: c.Site}, c.Detach)
}

type warmList struct {
	target
	output
}

// Run implements the command.
func (c *warmList) Run(ctx context.Context) error {
	jobs, err := c.cacheNode(ctx).WarmJobs(ctx)
	if err != nil {
		return err
	}
	rows := [][]string{{"ID", "KIND", "STATE", "FILES", "FETCHED", "SIZE", "PATH", "ERROR"}}
	for _, j := range jobs {
		kind := "warm"
		if j.Pin {
			kind = "pin"
		} else if j.Holder != nil {
			kind = "pin of " + j.Holder.Name
		}
		if j.Site {
			kind = "site " + kind
		}
		rows = append(rows, []string{
			fmt.Sprint(j.ID), kind, j.State, fmt.Sprint(j.Files), size(j.DoneBytes), size(j.Bytes), quoteSubtree(j.Subtree), j.Error,
		})
	}
	return c.show(jobs, func() { table(rows) })
}

func quoteSubtree(s admin.Subtree) string { return fmt.Sprintf("%q", s.Portal+":"+s.Path) }

type warmJobArg struct {
	target
	output
	ID int `arg:"" help:"The job's ID."`
}

type (
	warmWait   struct{ warmJobArg }
	warmCancel struct{ warmJobArg }
	warmResume struct{ warmJobArg }
)

// Run implements the command.
func (c *warmWait) Run(ctx context.Context) error {
	return c.followWarm(ctx, c.cacheNode(ctx), c.ID, false)
}

// Run implements the command.
func (c *warmCancel) Run(ctx context.Context) error {
	job, err := c.cacheNode(ctx).CancelWarm(ctx, c.ID)
	if err != nil {
		return err
	}
	return c.show(job, func() {
		if job.Holder != nil {
			printf("job %d, the pin of %s, is released\n", job.ID, job.Holder.Name)
			return
		}
		printf("job %d is %s\n", job.ID, job.State)
	})
}

// Run implements the command.
func (c *warmResume) Run(ctx context.Context) error {
	job, err := c.cacheNode(ctx).ResumeWarm(ctx, c.ID)
	if err != nil {
		return err
	}
	return c.followWarm(ctx, c.spokeNode(), job.ID, !job.Pin && job.Holder == nil)
}

// followWarm shows a job's progress and outcome. An interrupt cancels the job if cancel is set.
func (o output) followWarm(ctx context.Context, n admin.Warmer, id int, cancel bool) error {
	job, err := pollWarm(ctx, n, id)
	if ctx.Err() != nil {
		if !cancel {
			return fmt.Errorf("interrupted; job %d continues at the node", id)
		}
		job, err = n.CancelWarm(context.WithoutCancel(ctx), id)
	}
	switch {
	case err != nil:
		return err
	case job.State == admin.WarmCanceled:
		return fmt.Errorf("job %d was canceled; 'spokefs warm resume %[1]d' continues it", id)
	case job.State == admin.WarmFailed:
		return fmt.Errorf("job %d failed: %s", id, job.Error)
	case o.JSON:
		return writeJSON(job)
	}
	outcome := "cached"
	if job.Pin || job.Holder != nil {
		outcome = "cached and pinned"
	}
	if job.Site {
		outcome += " on " + plural.Count(job.Nodes, "node")
	}
	printf("job %d: %s (%s) %s\n", id, plural.Count(job.Files, "file"), size(job.Bytes), outcome)
	if job.OverBudget > 0 {
		printf("%s did not fit the budget\n", plural.Count(job.OverBudget, "more file"))
	}
	return nil
}

func pollWarm(ctx context.Context, n admin.Warmer, id int) (admin.WarmJob, error) {
	const interval = 100 * time.Millisecond
	bar := startBar(fmt.Sprint("job ", id))
	defer bar.Stop()
	for {
		jobs, err := n.WarmJobs(ctx)
		if err != nil {
			return admin.WarmJob{}, err
		}
		i := slices.IndexFunc(jobs, func(j admin.WarmJob) bool { return j.ID == id })
		if i < 0 {
			return admin.WarmJob{}, fmt.Errorf("the node has no job %d", id)
		}
		if !jobs[i].Active() {
			return jobs[i], nil
		}
		setBytes(bar, jobs[i].DoneBytes, jobs[i].Bytes)
		time.Sleep(interval)
	}
}
