package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/atomicfile"
)

// importsFile takes the place of hub.import_dirs, since an `up` has no config file. It has one path on each line.
func (c *upCmd) importsFile() string { return filepath.Join(c.Data, "import-dirs") }

// importDirs returns the directories that this run and earlier ones import.
func (c *upCmd) importDirs() ([]string, error) {
	text, err := os.ReadFile(c.importsFile())
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	dirs := strings.FieldsFunc(string(text), func(r rune) bool { return r == '\n' })
	for _, source := range c.Import {
		if dirs, err = c.addImportDir(dirs, filepath.Clean(source)); err != nil {
			return nil, err
		}
	}
	return dirs, nil
}

func (c *upCmd) addImportDir(dirs []string, source string) ([]string, error) {
	if strings.Contains(source, "\n") {
		return nil, errors.New("--import: the path must not contain a newline")
	}
	for _, own := range []string{c.Data, c.Mount} {
		if below, err := filepath.Rel(source, own); err == nil && filepath.IsLocal(below) {
			return nil, fmt.Errorf("--import: %s contains %s; import a subdirectory, or move that with --data or --mount", source, own)
		}
	}
	switch at := slices.IndexFunc(dirs, func(dir string) bool { return filepath.Base(dir) == filepath.Base(source) }); {
	case at < 0:
		return append(dirs, source), nil
	case dirs[at] != source:
		return nil, fmt.Errorf("--import: /%s already shows %s; import a link with another name", filepath.Base(source), dirs[at])
	}
	return dirs, nil
}

// upImportPeriod is how often `up` looks for new files, unless the import has another schedule.
const upImportPeriod = time.Minute

// startImport starts the imports of --import, repeats those of earlier starts, and then remembers dirs.
func (c *upCmd) startImport(ctx context.Context, hub *node.Process, dirs []string) error {
	if len(dirs) == 0 {
		return nil
	}
	jobs, err := hub.Imports(ctx, "main")
	if err != nil {
		return err
	}
	for _, dir := range dirs {
		r := admin.ImportRequest{Namespace: "main", Spec: namespace.ImportSpec{Bucket: dir, Path: filepath.Base(dir) + "/"}}
		named := slices.ContainsFunc(c.Import, func(source string) bool { return filepath.Clean(source) == dir })
		at := slices.IndexFunc(jobs, func(i namespace.Import) bool { return i.ID() == r.Spec.ID() })
		if !named && (at < 0 || jobs[at].Paused) {
			continue
		}
		if named && (at < 0 || jobs[at].Every == 0) {
			r.Every = new(upImportPeriod)
		}
		if err := hub.Import(ctx, r); err != nil && named {
			return err
		} else if err != nil { // a missing source must not keep the other files away
			printf("cannot look for new files: %v\n", err)
		}
	}
	return atomicfile.Write(c.importsFile(), []byte(strings.Join(dirs, "\n")+"\n"), 0o600)
}
