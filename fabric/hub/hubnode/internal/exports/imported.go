package exports

import (
	"context"
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/hub"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/namespace"
)

var errImportChanged = errors.New("an import from the target has run meanwhile, so the export must look again at what files need")

// importedObjects are the objects of a target that files have as their only content.
//
// An import with a schedule is a mirror of its source, so its files do not count while they are where it has put them.
type importedObjects struct {
	target     exportTarget
	namespaces func() []hub.State

	keys    map[string]bool // with the target's prefix
	version string          // of the imports before keys was filled
}

// findImported reads all inodes of each namespace that imports from the target.
func findImported(ctx context.Context, target exportTarget, namespaces func() []hub.State) (*importedObjects, error) {
	o := &importedObjects{target: target, namespaces: namespaces, keys: map[string]bool{}}
	o.version = o.currentVersion()
	for _, state := range namespaces() {
		for _, i := range o.importsOf(state) {
			i.After = ""
			for o.addPage(state, &i) && ctx.Err() == nil {
			}
		}
	}
	return o, ctx.Err()
}

func (o *importedObjects) importsOf(state hub.State) (all []namespace.Import) {
	v, done := state.View()
	defer done()
	for i := range namespace.Imports(v) {
		if o.target.isSourceOf(&i) {
			all = append(all, i)
		}
	}
	return all
}

// addPage adds the objects of the files that follow i.After, which it advances.
func (o *importedObjects) addPage(state hub.State, i *namespace.Import) (more bool) {
	v, done := state.View()
	defer done()
	page := namespace.PlanMigration(v, i)
	onlyScheduled := namespace.OnlyScheduled(v)
	for _, f := range page.Files {
		if namespace.ObjectOutdated(v, f.From.Address().Object) || onlyScheduled(f) {
			continue
		}
		object, _ := namespace.GetObject(v, f.From.Address().Object)
		if i.Every == 0 || f.Kept == 0 && lookup(v, i.Dir()+"/"+object.Key) != f.Ino {
			o.keys[i.Prefix+object.Key] = true
		}
	}
	i.After = page.After
	return page.After != ""
}

// lookup returns 0 if nothing has the path.
func lookup(v kv.View, path string) fabric.Ino {
	ino := fabric.RootIno
	for _, name := range fsutil.Split(path) {
		var ok bool
		if ino, _, ok = namespace.GetDentry(v, ino, name); !ok {
			return 0
		}
	}
	return ino
}

// currentVersion changes whenever an import without a schedule may have added files.
func (o *importedObjects) currentVersion() (version string) {
	for _, state := range o.namespaces() {
		for _, i := range o.importsOf(state) {
			if i.Every == 0 {
				version += fmt.Sprintln(i.ID(), i.Step)
			}
		}
	}
	return version
}

// has is export.Run.Imported.
func (o *importedObjects) has(key string) (bool, error) {
	if o.currentVersion() != o.version {
		return false, errImportChanged
	}
	return o.keys[o.target.at.Prefix+key], nil
}
