package exports

import (
	"context"
	"errors"
	"fmt"
	"path"
	"path/filepath"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/export"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
)

// parseExport returns a record with the settings of a request, in their one spelling.
func parseExport(spec admin.ExportSpec) (namespace.Export, error) {
	job := namespace.Export{Path: path.Join("/", spec.Path), Snapshot: spec.Snapshot, Verify: spec.Verify}
	at, inBucket := storage.ParseLocation(spec.Target)
	switch {
	case max(len(job.Path), len(spec.Target)) > namespace.MaxSnapshotPath:
		return job, fmt.Errorf("the path and the target can have at most %d bytes", namespace.MaxSnapshotPath)
	case strings.Contains(job.Path+"/", "/"+fabric.SnapshotDir+"/"):
		return job, errors.New("to export a snapshot, give the directory's own path and the snapshot's name (--snapshot)")
	case inBucket:
		at.Prefix = asPrefix(at.Prefix)
		job.Target = at.String()
		return job, export.CheckKey(at.Kind, at.Prefix)
	case !filepath.IsAbs(spec.Target):
		return job, fmt.Errorf("target %q: want an absolute path, or %s", spec.Target, storage.LocationForms)
	}
	job.Target = filepath.Clean(spec.Target)
	return job, nil
}

// asPrefix returns a clean relative path that is empty or ends in a slash.
func asPrefix(p string) string { return strings.TrimLeft(path.Join("/", p)+"/", "/") }

// within reports whether a path or prefix is at or below another.
func within(inner, outer string) bool { return strings.HasPrefix(asPrefix(inner), asPrefix(outer)) }

func nested(a, b string) bool { return within(a, b) || within(b, a) }

// exportTarget is where an export writes, with what the config file says of that place.
type exportTarget struct {
	name  string           // as parseExport spells it
	at    storage.Location // zero for a directory
	entry config.Export    // zero if there is none
}

func findExportTarget(c *config.Hub, name string) exportTarget {
	t := exportTarget{name: name}
	if at, ok := storage.ParseLocation(name); ok {
		t.at = at
	}
	for _, e := range c.Exports {
		matches := t.isDirectory() && within(name, e.To)
		if l, ok := storage.ParseLocation(e.To); ok {
			matches = l.SourceName() == t.at.SourceName()
		}
		if matches && len(e.To) > len(t.entry.To) {
			t.entry = e
		}
	}
	return t
}

func (t exportTarget) isDirectory() bool { return t.at.Kind == "" }

// checkResidency refuses a target that a namespace's rule would bar if it were a spoke. v is of the system group.
func (t exportTarget) checkResidency(v kv.View, ns string) error {
	labels := map[string]string{}
	for _, label := range t.entry.Labels {
		name, value, _ := strings.Cut(label, "=")
		labels[name] = value
	}
	r, _ := system.GetRule(v, ns)
	if why := r.Rule.Bars(system.Labels{Region: labels["region"], Country: labels["country"], Provider: labels["provider"]}); why != "" {
		return fmt.Errorf("the residency rule of %s bars the target: %s (a target has the labels of its [[hub.export]])", ns, why)
	}
	return nil
}

// isSourceOf reports whether an import's files may have their content in the target.
func (t exportTarget) isSourceOf(i *namespace.Import) bool {
	return i.Bucket == t.at.SourceName() && nested(i.Prefix, t.at.Prefix) && !hubbucket.IsMigrated(i)
}

// checkImports refuses to export files over the objects that hold their only copy. v is of the namespace.
func (t exportTarget) checkImports(v kv.View, dir string) error {
	for i := range namespace.Imports(v) {
		if t.isSourceOf(&i) && nested(i.Path, dir) {
			return fmt.Errorf("/%s is imported from the target: first finish that import with --finish", i.Path)
		}
	}
	return nil
}

// open opens the target, unless the hub keeps its own data there.
func (t exportTarget) open(ctx context.Context, c *config.Hub, on host.Host, owner export.Owner) (export.Target, error) {
	if on.OpenTarget == nil {
		return nil, fabric.Unsupported
	}
	if t.isDirectory() {
		return t.openDirectory(c, owner)
	}
	b := config.Bucket{Kind: t.at.Kind, Bucket: t.at.Bucket}
	b.Endpoint, b.Region, b.Credentials, b.Addressing = t.entry.Endpoint, t.entry.Region, t.entry.Credentials, t.entry.Addressing
	if src := c.Source(t.at.SourceName()); t.entry.To == "" {
		b.Endpoint, b.Region, b.Credentials, b.Addressing = src.Endpoint, src.Region, src.Credentials, src.Addressing
	}
	for _, own := range []config.Bucket{c.Standby.Bucket, c.Bucket} {
		if b.Kind != own.Kind || b.Bucket != own.Bucket { // endpoints are not compared, since a store can have several
			continue
		}
		if nested(own.Prefix, t.at.Prefix) {
			return nil, errors.New("the target overlaps the hub's own objects")
		}
		b.SSE, b.SSEKey = own.SSE, own.SSEKey
	}
	store, err := on.OpenTarget(ctx, b)
	if err == nil {
		_, _, err = store.List(ctx, t.at.Prefix, t.at.Prefix)
	}
	if err != nil {
		return nil, err
	}
	return export.NewBucket(store, t.at, owner), nil
}

func (t exportTarget) openDirectory(c *config.Hub, owner export.Owner) (export.Target, error) {
	if t.entry.To == "" {
		return nil, fmt.Errorf("hub node %s writes only below a directory that a [[hub.export]] in its config file names", c.Name)
	}
	below, err := filepath.Rel(t.entry.To, t.name)
	if err != nil {
		return nil, err
	}
	for _, own := range append([]string{c.Data, c.Bucket.Path, c.Standby.Bucket.Path}, c.CacheDirs...) {
		if own != "" && nested(realPath(own), filepath.Join(realPath(t.entry.To), below)) {
			return nil, fmt.Errorf("the target overlaps the hub's own directory %s", own)
		}
	}
	return export.OpenDirectory(t.entry.To, below, owner)
}

// realPath returns an absolute path, which has no symbolic links if it exists.
func realPath(p string) string {
	if abs, err := filepath.Abs(p); err == nil {
		p = abs
	}
	if resolved, err := filepath.EvalSymlinks(p); err == nil {
		return resolved
	}
	return p
}
