package bench

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

const (
	// copyModule copies the system's Python package $0 to the local disk and the hub. Its links still lead to the system's files.
	copyModule = `from=$(/usr/bin/python3 -c "import $0; print($0.__path__[0])"); mkdir local-disk; cp -a $from local-disk
for link in $(cd $from; find . -type l); do ln -sfn $(realpath -m $from/$link) local-disk/$0/$link; done
cp -a local-disk home-mnt/env`
	// importModule imports a package from the directory $0.
	importModule = `PYTHONPATH=$0 /usr/bin/python3 -B -c "import %[1]s; assert %[1]s.__file__.startswith('$0')"`
	warmImports  = 7
)

// pythonImport times an import from the local disk, and from three kinds of mount at a far spoke.
func (b *bench) pythonImport(ctx context.Context) error {
	module := "torch"
	if b.cfg.Scale < 1 {
		module = "json"
	}
	t := &table{title: fmt.Sprintf("A warm import of %s, at %s", module, trainLink),
		heads: []string{"from", fmt.Sprintf("seconds, median of %d", warmImports), "of the local disk"}}
	b.report.tables = append(b.report.tables, t)
	b.say("import %s", module)
	return b.withTree(ctx, 1, func(u unpacking) error {
		if u.sh(ctx, `/usr/bin/python3 -c "import $0"`, module) != nil {
			t.add("not installed", "", "")
			return nil
		}
		dirs, err := u.serveModule(ctx, module)
		if err != nil {
			return err
		}
		took := make([][]float64, len(dirs))
		for range 1 + warmImports { // in turns, so that all see the same load
			for i, dir := range dirs {
				began := time.Now()
				if err := u.sh(ctx, fmt.Sprintf(importModule, module), dir); err != nil {
					return err
				}
				took[i] = append(took[i], time.Since(began).Seconds())
			}
		}
		warm := func(i int) float64 { return slices.Sorted(slices.Values(took[i][1:]))[warmImports/2] }
		for i, dir := range dirs {
			t.add(filepath.Base(dir), number(warm(i)), number(warm(i)/warm(0)))
		}
		return nil
	})
}

// serveModule returns directories that have a Python package: one on the local disk, and then the mounts.
func (u unpacking) serveModule(ctx context.Context, module string) (dirs []string, err error) {
	if err := u.sh(ctx, copyModule, module); err != nil {
		return nil, err
	}
	if err := (&process{admin: u.Hub.Admin}).settled(ctx); err != nil {
		return nil, err
	}
	if err := u.Hub.Admin.TakeSnapshot(ctx, admin.Snapshot{Namespace: portal, Name: "v1", Path: "/env"}); err != nil {
		return nil, err
	}
	portals := []system.Portal{{Name: "writable-portal"}, {Name: "read-only-portal", ReadOnly: true}, {Name: "snapshot", Snapshot: "v1"}}
	for _, p := range portals {
		p.Namespace, p.Path = portal, "/env"
		if err := u.Hub.Admin.SetPortal(ctx, p); err != nil {
			return nil, err
		}
	}
	spoke, err := u.Join(ctx, "far", harness.Spec{Wan: trainLink})
	if err != nil {
		return nil, err
	}
	dirs = []string{filepath.Join(u.Dir, "local-disk")}
	for _, p := range portals {
		dir := filepath.Join(u.Dir, p.Name)
		if err := spoke.Admin.Mount(ctx, admin.Mount{Portal: p.Name, Dir: dir, ReadOnly: p.Snapshot != ""}); err != nil {
			return nil, err
		}
		dirs = append(dirs, dir)
	}
	return dirs, nil
}
