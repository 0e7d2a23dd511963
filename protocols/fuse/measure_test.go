package fuse

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

// A request handler that measured does not override would be served, but missing from the metrics.
func TestEveryRequestIsMeasured(t *testing.T) {
	handler := regexp.MustCompile(`(?m)^func \(\w+ \*(files|measured)\) ([A-Z]\w*)\(\w+ <-chan struct`)
	sources, _ := filepath.Glob("*.go")
	methods := map[string][]string{}
	for _, name := range sources {
		text, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		for _, m := range handler.FindAllStringSubmatch(string(text), -1) {
			methods[m[1]] = append(methods[m[1]], m[2])
		}
	}
	if len(methods["measured"]) != int(operations) {
		t.Errorf("%d methods for %d operations", len(methods["measured"]), operations)
	}
	for _, name := range methods["files"] {
		if !slices.Contains(methods["measured"], name) {
			t.Errorf("add %s to measure.go", name)
		}
	}
}
