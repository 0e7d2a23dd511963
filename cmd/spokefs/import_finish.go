package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// finishRuns bounds the runs of --finish: one migrates, one takes what has changed meanwhile, and one finds nothing new.
const finishRuns = 3

// finish migrates what is left, and has the hub check and end the import.
func (c *importCmd) finish(ctx context.Context, node *admin.Client, r admin.ImportRequest) error {
	job, err := findImport(ctx, node, &r)
	if job == nil {
		return cmp.Or(err, fmt.Errorf("there is no import of %s to %s; see 'spokefs imports %s'", c.Source, c.Into, r.Namespace))
	}
	if !c.Force {
		if job.Displaced { // a run would import everything again, also what users have removed
			return fmt.Errorf("%s was renamed or removed since the last run: name its new path, or pass --force if it is gone. "+
				"If you have restored it, first import again without --finish, which adds all that it lacks", c.Into)
		}
		if err := c.catchUp(ctx, node, r, job.Migrate); err != nil {
			return err
		}
	}
	r.Finish, r.Force = true, c.Force
	if err := node.Import(ctx, r); err != nil {
		return err
	}
	if job, err := findImport(ctx, node, &r); err != nil || job != nil {
		return cmp.Or(err, errors.New("the hub has ignored --finish: upgrade all its nodes"))
	}
	return c.show(object{"finished": true}, func() {
		if c.Force {
			printf("the import has ended; %s may hold data that was not imported, or that other imports need\n", c.Source)
		} else {
			printf("the import has ended; all below %s/ may be deleted, apart from what was excluded or passed over\n",
				strings.TrimSuffix(c.Source, "/"))
		}
	})
}

// followRename moves the import whose files are now in the directory of a request, and returns it, or nil if there is none.
func followRename(ctx context.Context, node *admin.Client, all []namespace.Import, r *admin.ImportRequest) (*namespace.Import, error) {
	for _, job := range all {
		err := node.Import(ctx, admin.ImportRequest{Namespace: r.Namespace, Spec: job.ImportSpec, RenamedTo: r.Spec.Path})
		if err == nil {
			notef("the import follows its directory from /%s to /%s", job.Dir(), r.Spec.Path)
			return &job, nil
		}
		if !errors.Is(err, fabric.NotExist) {
			return nil, err
		}
	}
	return nil, nil
}

// catchUp runs and migrates the import until a run finds nothing to do.
func (c *importCmd) catchUp(ctx context.Context, node *admin.Client, r admin.ImportRequest, migrates bool) error {
	c.Wait = true
	if !migrates { // only until it migrates does an import remove all that the source has deleted
		r.Spec.Migrate = false
		if _, err := c.runToEnd(ctx, node, r); err != nil {
			return err
		}
	}
	r.Spec.Migrate = true
	for run := range finishRuns {
		job, err := c.runToEnd(ctx, node, r)
		if err != nil || run > 0 && job.Added+job.Updated+job.Migrated == 0 { // the first may have resumed an old listing
			return err
		}
	}
	return nil
}

func (c *importCmd) runToEnd(ctx context.Context, node *admin.Client, r admin.ImportRequest) (namespace.Import, error) {
	if err := node.Import(ctx, r); err != nil {
		return namespace.Import{}, err
	}
	job, err := c.watch(ctx, node, &r)
	switch {
	case err != nil:
		return job, err
	case job.Error != "":
		return job, fmt.Errorf("%s; remove the cause, or add --force if the source is gone for good", job.Error)
	case job.Paused:
		return job, errors.New("the import was paused")
	}
	return job, nil
}
