package main

import (
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/config"
)

var record = flag.String("record", "", "replace the record with the present commands, flags, config keys and admin routes, under this release name")

// withdrawn lists the lines of the record that no longer hold. Each needs a line in the changelog.
var withdrawn = []string{
	"flag spokefs hub init --initial-cluster-version",
	"flag spokefs up --initial-cluster-version",
}

// TestReleasedInterface checks that every command, argument, flag, config key and admin route of the last release
// still exists. Additions are allowed, unless they are required.
func TestReleasedInterface(t *testing.T) {
	app, err := kong.New(&cli{}, grammar()...)
	if err != nil {
		t.Fatal(err)
	}
	now := slices.Concat(commandLines(app.Model.Node, "spokefs"), keyLines(reflect.TypeFor[config.Config](), ""), routeLines(t))
	slices.Sort(now)
	now = slices.Compact(now)
	records, _ := filepath.Glob("testdata/released-*.txt")
	if len(records) != 1 {
		t.Fatalf("want one record, of the last release: %q", records)
	}
	file := records[0]
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.Split(strings.TrimSpace(string(text)), "\n")
	for _, line := range withdrawn {
		if !slices.Contains(released, line) {
			t.Errorf("%s is listed as withdrawn, but %s does not have it", line, file)
		}
	}
	for _, line := range released {
		if !slices.Contains(now, line) && !slices.Contains(withdrawn, line) && !strings.HasPrefix(line, "required ") {
			t.Errorf("%s: %s is gone", file, line)
		}
	}
	for _, line := range now {
		what, required := strings.CutPrefix(line, "required ")
		command := what[:max(0, strings.LastIndexByte(what, ' '))]
		if required && slices.Contains(released, "command "+command) && !slices.Contains(released, line) {
			t.Errorf("%s: %s was not required", file, what)
		}
	}
	if *record != "" && !t.Failed() {
		err := errors.Join(os.Remove(file), os.WriteFile("testdata/released-"+*record+".txt", []byte(strings.Join(now, "\n")+"\n"), 0o644))
		if err != nil {
			t.Fatal(err)
		}
	}
}

func commandLines(n *kong.Node, path string) []string {
	lines := []string{"command " + path}
	add := func(kind, name string, v *kong.Value) {
		if lines = append(lines, fmt.Sprintf("%s %s %s", kind, path, name)); v.Required {
			lines = append(lines, fmt.Sprintf("required %s %s", path, name))
		}
	}
	for _, arg := range n.Positional {
		add("argument", fmt.Sprint(arg.Position+1), arg)
	}
	for _, f := range n.Flags {
		for _, name := range append([]string{f.Name}, f.Aliases...) {
			add("flag", "--"+name, f.Value)
		}
		if f.Short != 0 {
			lines = append(lines, fmt.Sprintf("flag %s -%c", path, f.Short))
		}
		for _, env := range f.Envs {
			lines = append(lines, "variable "+env)
		}
	}
	if n.DefaultCmd != nil {
		lines = append(lines, "default "+path+" "+n.DefaultCmd.Name)
	}
	for _, child := range n.Children {
		for _, name := range append([]string{child.Name}, child.Aliases...) {
			lines = append(lines, commandLines(child, path+" "+name)...)
		}
	}
	return lines
}

func keyLines(t reflect.Type, prefix string) (lines []string) {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	if t.Kind() != reflect.Struct {
		return nil
	}
	for f := range t.Fields() {
		if key := f.Tag.Get("toml"); key != "" && key != "-" {
			lines = append(append(lines, "key "+prefix+key), keyLines(f.Type, prefix+key+".")...)
		}
	}
	return lines
}

// routeLines asks the admin server about every path in its source, because a ServeMux cannot list its routes.
func routeLines(t *testing.T) (lines []string) {
	mux := admin.Handler(&node.Process{}).(*http.ServeMux)
	files, _ := filepath.Glob("../../fabric/admin/*.go")
	for _, file := range files {
		source, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, path := range regexp.MustCompile(`/(v1|debug)/[\w/-]+`).FindAllString(string(source), -1) {
			for _, method := range []string{"GET", "POST", "PUT", "DELETE"} {
				if _, pattern := mux.Handler(httptest.NewRequest(method, path, nil)); pattern != "" {
					lines = append(lines, "route "+pattern)
				}
			}
		}
	}
	return lines
}
