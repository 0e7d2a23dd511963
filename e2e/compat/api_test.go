package compat

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/packages"
)

var (
	record = flag.String("record", "", "record the API under this release name")
	tree   = flag.String("tree", "../..", "the source tree whose API is recorded or compared")
)

// TestAPI compares the exported Go API with the record of each release. Nothing may be gone, and nothing new
// unless it is listed as intended.
func TestAPI(t *testing.T) {
	source := renderStub(load(t, "./..."))
	if *record != "" {
		if err := os.WriteFile("testdata/api-"+*record+".txt", source, 0o644); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(intendedFile, []byte(intendedHeader), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	records, _ := filepath.Glob("testdata/api-*.txt")
	if len(records) == 0 {
		t.Fatal("no release is recorded")
	}
	now := typeCheck(t, source)
	var released []*types.Package
	for _, file := range records {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		old := typeCheck(t, text)
		released = append(released, old)
		for _, change := range breaks(old, now) {
			t.Errorf("%s: %s", filepath.Base(file), change)
		}
	}
	checkIntended(t, additions(released, now))
}

func load(t *testing.T, patterns ...string) (out []*types.Package) {
	t.Helper()
	if len(patterns) == 0 {
		return nil
	}
	pkgs, err := packages.Load(&packages.Config{Mode: packages.NeedName | packages.NeedTypes, Dir: *tree}, patterns...)
	if err != nil || packages.PrintErrors(pkgs) > 0 {
		t.Fatalf("cannot load %v: %v", patterns, err)
	}
	for _, p := range pkgs {
		out = append(out, p.Types)
	}
	return out
}

// importer implements types.Importer with packages that are already loaded.
type importer []*types.Package

func (all importer) Import(path string) (*types.Package, error) {
	if i := slices.IndexFunc(all, func(p *types.Package) bool { return p.Path() == path }); i >= 0 {
		return all[i], nil
	}
	return nil, fmt.Errorf("package %s is not loaded", path)
}

func typeCheck(t *testing.T, source []byte) *types.Package {
	t.Helper()
	return typeCheckAs(t, "api", source)
}

func typeCheckAs(t *testing.T, path string, source []byte, deps ...*types.Package) *types.Package {
	t.Helper()
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, path, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	var outside []string
	for _, imp := range f.Imports {
		if path := strings.Trim(imp.Path.Value, `"`); !strings.HasPrefix(path, module) {
			outside = append(outside, path)
		}
	}
	conf := types.Config{Importer: importer(append(deps, load(t, outside...)...)), IgnoreFuncBodies: true}
	pkg, err := conf.Check(path, fset, []*ast.File{f}, nil)
	if err != nil {
		t.Fatal(err)
	}
	return pkg
}

// mayChangeValue lists the constants that count the members of an append-only set.
var mayChangeValue = []string{"fabric.Codes"}

var stubName = regexp.MustCompile(`[Xx]_(\w+?)__`)

// withPackagePaths replaces the names of a stub in a text by those of the project.
func withPackagePaths(text string) string {
	return stubName.ReplaceAllStringFunc(text, func(name string) string {
		return strings.ReplaceAll(name[2:len(name)-2], "_", "/") + "."
	})
}

// breaks lists the incompatible changes between two stubs.
func breaks(old, now *types.Package) (out []string) {
	for _, c := range apidiff.Changes(old, now).Changes {
		if !c.Compatible {
			out = append(out, c.Message)
		}
	}
	out = append(out, renamedKeys(old, now)...)
	for i := range out {
		out[i] = withPackagePaths(out[i])
	}
	return slices.DeleteFunc(out, func(change string) bool {
		name, _, ok := strings.Cut(change, ": value changed")
		return ok && slices.Contains(mayChangeValue, name)
	})
}

// renamedKeys lists the struct fields whose JSON or TOML name has changed, which apidiff ignores.
func renamedKeys(old, now *types.Package) (out []string) {
	for _, name := range old.Scope().Names() {
		after := keysOf(now.Scope().Lookup(name))
		for field, was := range keysOf(old.Scope().Lookup(name)) {
			if is, ok := after[field]; ok && is != was {
				out = append(out, fmt.Sprintf("%s.%s name changed from %s to %s", name, field, was, is))
			}
		}
	}
	slices.Sort(out)
	return out
}

func keysOf(obj types.Object) map[string]string {
	keys := map[string]string{}
	if obj == nil {
		return keys
	}
	s, _ := obj.Type().Underlying().(*types.Struct)
	for i := 0; s != nil && i < s.NumFields(); i++ {
		for _, format := range []string{"json", "toml"} {
			field := s.Field(i).Name()
			key, _, _ := strings.Cut(reflect.StructTag(s.Tag(i)).Get(format), ",")
			if key == "" {
				key = field
			}
			keys[field+": "+format] = key
		}
	}
	return keys
}

// TestTheComparisonFindsBreaks changes a small API in ways that must pass and in ways that must not.
func TestTheComparisonFindsBreaks(t *testing.T) {
	const (
		config = "type Config struct{ Size int `json:\"size\"` }\n"
		rest   = "type FS interface{ Stat(Config) error }\nfunc Open(Config) FS\n"
	)
	stubOf := func(source string) *types.Package {
		moved := typeCheckAs(t, module+"moved", []byte("package moved\n"+strings.Replace(config, "Config", "Settings", 1)))
		p := typeCheckAs(t, module+"p", []byte("package p\n"+source), moved)
		return typeCheck(t, renderStub([]*types.Package{p, moved}))
	}
	old := stubOf(config + rest)
	for source, want := range map[string]string{
		config + rest + "func More()":                                           "",
		"import \"" + module + "moved\"\ntype Config = moved.Settings\n" + rest: "",
		config + strings.Replace(rest, "Open", "open", 1):                       "p.Open: removed",
		config + strings.Replace(rest, "error", "error; Sync()", 1):             "p.FS.Sync: added",
		strings.Replace(config, "int", "int64", 1) + rest:                       "Size: changed from int to int64",
		strings.Replace(config, `"size"`, `"bytes"`, 1) + rest:                  "json name changed from size to bytes",
	} {
		got := strings.Join(breaks(old, stubOf(source)), "\n")
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s\ngot %q, want %q", source, got, want)
		}
	}
}
