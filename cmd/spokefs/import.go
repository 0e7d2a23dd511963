package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/plural"
	"github.com/spokefs/spokefs/storage"
)

type importCmd struct {
	target
	output
	Source  string  `arg:"" help:"s3://BUCKET, gs://BUCKET or az://CONTAINER, optionally with /PREFIX, or the absolute path of a directory at the hub."`
	Into    string  `arg:"" help:"NAMESPACE:/PATH, NAMESPACE, or a path on a mount. The path is created if necessary."`
	Migrate bool    `help:"Also copy the data into the hub's own bucket, in the background. Later runs then do so too."`
	Wait    bool    `help:"Wait until the migration has finished."`
	Pause   bool    `help:"Pause this import until it is run again."`
	UID     *uint32 `placeholder:"ID" help:"User ID of new files and directories. Later runs keep it."`
	GID     *uint32 `placeholder:"ID" help:"Group ID of new files and directories. Later runs keep it."`

	Every    *time.Duration `help:"Follow the source: run again at this interval, such as 5m. 0 ends the schedule." placeholder:"DURATION"`
	Metadata *bool          `negatable:"" help:"Take owners, modes, times and links from metadata. Default: if 'spokefs export' wrote it."`

	Exclude []string `clears:"import" help:"Pass over names or paths that match, such as '*.tmp'. Can be repeated. Later runs keep the list; '' clears it." sep:"none" placeholder:"PATTERN"`
	Finish  bool     `help:"Migrate what is left, check that no file or snapshot needs the source, and end the import."`
	Force   bool     `help:"With --finish: start no run, give up what was not imported or is lost, and keep migrated files that the source has deleted."`
}

// Help is shown by --help.
func (*importCmd) Help() string {
	return `Each object becomes a file with the same size and modification time. No data is copied: the hub reads the object
when a client reads the file. The source is never written.

The hub does the work, and resumes it after a restart. This command only shows the progress: Ctrl-C leaves the
import running, and 'spokefs imports' shows it again.

Run the import again, or use --every, to pick up new, changed and deleted objects. The hub also refreshes a
file when a read finds it changed. Files that were written or renamed through spokefs are left alone.

Delete the source only after --finish has succeeded.

A directory must be mounted on every hub node, below an entry of hub.import_dirs in the config file. Its files keep
their owners, modes, times and extended attributes, and symbolic links stay links.

The hub uses the endpoint and credentials of its own bucket if that is in the same cloud, and otherwise the machine's
identity. A [[hub.source]] in its config file can name others.`
}

func (c *importCmd) request(ctx context.Context) (admin.ImportRequest, error) {
	from, ok := storage.ParseSource(c.Source)
	if !ok {
		return admin.ImportRequest{}, fmt.Errorf("invalid source %q: want %s, or an absolute path", c.Source, storage.LocationForms)
	}
	into, err := c.resolve(ctx, c.Into, inNamespace)
	if err != nil {
		return admin.ImportRequest{}, err
	}
	folder := func(p string) string {
		if p == "" {
			return p
		}
		return strings.TrimSuffix(p, "/") + "/"
	}
	r := admin.ImportRequest{Namespace: into.portal, Pause: c.Pause, Every: c.Every, Metadata: c.Metadata, Spec: namespace.ImportSpec{
		Bucket: from.SourceName(), Prefix: folder(from.Prefix), Path: folder(into.path[1:]), Migrate: c.Migrate,
	}}
	if len(c.Exclude) > 0 {
		r.Exclude = new(slices.DeleteFunc(slices.Clone(c.Exclude), func(p string) bool { return p == "" }))
	}
	owner := r.Spec
	job, err := c.existing(ctx, &r)
	if job != nil {
		owner = job.ImportSpec
		r.Spec.Path = job.Path
	}
	r.Spec.UID, r.Spec.GID = *cmp.Or(c.UID, &owner.UID), *cmp.Or(c.GID, &owner.GID)
	return r, err
}

// existing returns the import of a request's source into its directory, or nil. With --finish, that may be one whose
// directory was renamed.
func (c *importCmd) existing(ctx context.Context, r *admin.ImportRequest) (*namespace.Import, error) {
	all, err := c.node().Imports(ctx, r.Namespace)
	all = slices.DeleteFunc(all, func(i namespace.Import) bool { return i.Bucket != r.Spec.Bucket || i.Prefix != r.Spec.Prefix })
	if at := slices.IndexFunc(all, func(i namespace.Import) bool { return i.Dir() == r.Spec.Path }); at >= 0 {
		return &all[at], nil
	}
	if at := slices.IndexFunc(all, func(i namespace.Import) bool { return i.Path == r.Spec.Path }); at >= 0 {
		return nil, fmt.Errorf("this import has followed its directory to %s:/%s, so name that", r.Namespace, all[at].Dir())
	}
	if c.Finish && len(all) > 0 && r.Spec.Path != "" {
		return followRename(ctx, c.node(), all, r)
	}
	return nil, err
}

// Run implements the command.
func (c *importCmd) Run(ctx context.Context) error {
	r, err := c.request(ctx)
	if err != nil {
		return err
	}
	node := c.node()
	switch {
	case c.Force && !c.Finish:
		return errors.New("--force needs --finish")
	case c.Pause && (c.Finish || r.Exclude != nil):
		return errors.New("--pause cannot be combined with --finish or --exclude")
	case c.Finish:
		return c.finish(ctx, node, r)
	case c.Pause:
		return c.pause(ctx, node, r)
	}
	if err := node.Import(ctx, r); err != nil {
		return err
	}
	job, err := c.watch(ctx, node, &r)
	if err != nil {
		return fmt.Errorf("%w; the hub continues the import; see 'spokefs imports %s'", err, r.Namespace)
	}
	err = c.show(importJSON(job), func() { printImport(&job) })
	switch {
	case job.Error != "":
		return fmt.Errorf("%s; the hub will retry until the import is paused with --pause", job.Error)
	case c.Every != nil && *c.Every != job.Every, c.Metadata != nil && *c.Metadata != job.Metadata:
		return errors.New("the hub has ignored --every or --metadata: upgrade all its nodes")
	case r.Exclude != nil && !slices.Equal(*r.Exclude, job.Exclude):
		return errors.New("the hub has ignored --exclude: upgrade all its nodes")
	case job.Paused:
		return errors.New("the import was paused")
	case job.Unreadable > 0:
		return fmt.Errorf("%s could not be migrated, so keep the source; see 'spokefs fsck' and the hub's log",
			plural.Count(job.Unreadable, "file"))
	case job.Listed == 0:
		notef("found nothing to import below %s/", strings.TrimSuffix(c.Source, "/"))
	case job.Active() && !c.JSON:
		printf("the files can be used; 'spokefs imports %s' shows the migration's progress\n", r.Namespace)
	case job.Migrate && !c.JSON:
		printLine("before you delete the source, run this command with --finish")
	}
	return err
}

func (c *importCmd) pause(ctx context.Context, node *admin.Client, r admin.ImportRequest) error {
	if err := node.Import(ctx, r); err != nil {
		return err
	}
	if job, _ := findImport(ctx, node, &r); job != nil && !job.Paused { // only for the remark
		notef("there was nothing to pause: the import has ended, and has no schedule")
	}
	return c.done(nil)
}

// findImport returns the import of a request, or nil if there is none.
func findImport(ctx context.Context, node *admin.Client, r *admin.ImportRequest) (*namespace.Import, error) {
	all, err := node.Imports(ctx, r.Namespace)
	if at := slices.IndexFunc(all, func(i namespace.Import) bool { return i.ID() == r.Spec.ID() }); at >= 0 {
		return &all[at], nil
	}
	return nil, err
}

func printImport(job *namespace.Import) {
	printLine(importProgress(job))
	for _, note := range job.Notes {
		printLine("skipped", note)
	}
	if job.Archived > 0 {
		printf("the source bucket has %s, whose content cannot be read until it is restored there\n",
			plural.Count(job.Archived, "archived object"))
	}
}

// watch shows progress until there is nothing to wait for.
func (c *importCmd) watch(ctx context.Context, node *admin.Client, r *admin.ImportRequest) (namespace.Import, error) {
	const poll = 200 * time.Millisecond
	bar := startBar("import")
	defer bar.Stop()
	for {
		job, err := findImport(ctx, node, r)
		if job == nil {
			return namespace.Import{}, cmp.Or(err, errors.New("the hub does not list the import"))
		}
		if !job.Active() || job.Error != "" || job.Stage == namespace.ImportMigrating && !c.Wait {
			return *job, nil
		}
		var total int64 // unknown until the listing is complete
		if job.Stage == namespace.ImportMigrating {
			total = job.Bytes
		}
		bar.Set(job.MigratedBytes, total, importProgress(job))
		time.Sleep(poll)
	}
}

// importProgress formats an import's progress. There is no total, because a bucket does not report its size.
func importProgress(i *namespace.Import) string {
	line := fmt.Sprintf("%s: %s, %s", i.Stage, plural.Count(i.Listed, "object"), size(i.Bytes))
	if i.Paused && i.Stage == namespace.ImportDone {
		line = "paused when " + line
	} else if i.Paused {
		line = "paused while " + line
	}
	for _, c := range []struct {
		n    int64
		what string
	}{
		{i.Added, "added"}, {i.Updated, "updated"}, {i.Removed, "removed"}, {i.Skipped, "skipped"}, {i.Archived, "archived"},
		{i.Migrated, "migrated (" + size(i.MigratedBytes) + ")"}, {i.Unreadable, "unreadable"},
	} {
		if c.n > 0 {
			line += fmt.Sprintf(", %d %s", c.n, c.what)
		}
	}
	if i.Every > 0 {
		line += fmt.Sprintf("; runs every %v", i.Every)
	}
	return line
}

type importsCmd struct {
	namespaceArg
	output
}

// Run implements the command.
func (c *importsCmd) Run(ctx context.Context) error {
	if err := c.resolveNamespace(ctx); err != nil {
		return err
	}
	all, err := c.node().Imports(ctx, c.Namespace)
	if err != nil {
		return err
	}
	rows := [][]string{{"SOURCE", "PATH", "LAST RUN", "ERROR"}}
	for _, i := range all {
		rows = append(rows, []string{storage.SourceLocation(i.Bucket, i.Prefix).String(), "/" + i.Dir(), importProgress(&i), i.Error})
	}
	return c.show(each(all, importJSON), func() { table(rows) })
}
