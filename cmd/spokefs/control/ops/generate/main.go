// Command generate writes the code that follows from the tables of packages ops and portalopts. Run it in the project's root.
//
// It reads the tables of ops from their source instead of importing them, because a new row may call the client's method that is
// yet to be generated.
package main

import (
	"fmt"
	"go/format"
	"log"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/spokefs/spokefs/cmd/spokefs/control/portalopts"
)

func main() {
	files, err := generate(".")
	if err != nil {
		log.Fatal(err)
	}
	for name, source := range files {
		if err := os.WriteFile(name, source, 0o644); err != nil {
			log.Fatal(err)
		}
	}
}

// generate returns the generated files by their paths.
func generate(root string) (map[string][]byte, error) {
	t, err := readTables(filepath.Join(root, "cmd/spokefs/control/ops"), filepath.Join(root, "cmd/spokefs/control/rest"))
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	for origin, bodies := range map[string]map[string]string{
		"cmd/spokefs/control/portalopts": portalopts.Sources(comment),
		"cmd/spokefs/control/ops": {
			"fabric/admin/client_gen.go":          socketClient(t.operations),
			"fabric/admin/routes_gen.go":          socketRoutes(t.operations),
			"fabric/api/client_gen.go":            restClient(t.routes),
			"cmd/spokefs/control/ops/node_gen.go": nodeInterface(t.operations),
		},
	} {
		for name, body := range bodies {
			header := fmt.Sprintf("// Code generated from %s by 'make generate'. DO NOT EDIT.\n\npackage %s\n\n", origin, packageOf(name))
			if files[filepath.Join(root, name)], err = format.Source([]byte(header + importsOf(body) + body)); err != nil {
				return nil, fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return files, nil
}

func packageOf(file string) string {
	if filepath.Dir(file) == "cmd/spokefs" {
		return "main"
	}
	return filepath.Base(filepath.Dir(file))
}

const module = "github.com/spokefs/spokefs/"

// importable lists the packages that signatures and generated code may use. The empty one separates the groups.
var importable = []string{
	"context", "encoding/json", "fmt", "io", "net/http", "net/netip", "net/url", "time", "",
	module + "fabric", module + "fabric/admin", module + "fabric/api",
	module + "fabric/namespace", module + "fabric/system", module + "fabric/feature", module + "prefetch",
}

var comments = regexp.MustCompile(`(?m)^\s*//.*$`)

func importsOf(body string) string {
	code := comments.ReplaceAllString(body, "")
	var lines []string
	for _, path := range importable {
		if path == "" {
			lines = append(lines, "")
		} else if regexp.MustCompile(`\b` + filepath.Base(path) + `\.[A-Z]`).MatchString(code) {
			lines = append(lines, `"`+path+`"`)
		}
	}
	return "import (\n" + strings.Join(lines, "\n") + "\n)\n"
}

// comment wraps a text into the lines of a comment.
func comment(text string) string {
	lines := []string{"//"}
	for word := range strings.FieldsSeq(text) {
		if len(lines[len(lines)-1])+len(word) >= 120 {
			lines = append(lines, "//")
		}
		lines[len(lines)-1] += " " + word
	}
	return strings.Join(lines, "\n") + "\n"
}
