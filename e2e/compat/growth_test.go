package compat

import (
	"go/types"
	"os"
	"slices"
	"strings"
	"testing"

	"golang.org/x/exp/apidiff"
)

const (
	intendedFile   = "testdata/intended.txt"
	intendedHeader = "# Exported names that no release has yet, one on each line. Each is a promise once it is released.\n"
)

// additions lists the exported names, methods and fields that no release has.
func additions(released []*types.Package, now *types.Package) []string {
	var smallest []string // each release has all of the one before, so the latest leaves the fewest
	for i, old := range released {
		var added []string
		for _, c := range apidiff.Changes(old, now).Changes {
			if name, ok := strings.CutSuffix(c.Message, ": added"); ok {
				added = append(added, withPackagePaths(name))
			}
		}
		if i == 0 || len(added) < len(smallest) {
			smallest = added
		}
	}
	return slices.Sorted(slices.Values(smallest))
}

func checkIntended(t *testing.T, added []string) {
	text, err := os.ReadFile(intendedFile)
	if err != nil {
		t.Fatal(err)
	}
	intended := strings.FieldsFunc(strings.TrimPrefix(string(text), intendedHeader), func(r rune) bool { return r == '\n' })
	for _, name := range added {
		if !slices.Contains(intended, name) {
			t.Errorf("new API: move it into an internal package, or add this line to e2e/compat/%s:\n%s", intendedFile, name)
		}
	}
	for _, name := range intended {
		if !slices.Contains(added, name) {
			t.Errorf("e2e/compat/%s lists %s, which is not new", intendedFile, name)
		}
	}
}

func TestAdditionsAreFound(t *testing.T) {
	stubOf := func(source string) *types.Package {
		return typeCheck(t, renderStub([]*types.Package{typeCheckAs(t, module+"p", []byte("package p\n"+source))}))
	}
	first, second := stubOf("type T struct{}"), stubOf("type T struct{ A int }")
	now := stubOf("type T struct{ A, B, c int }\nfunc (T) M()\nfunc F()\nfunc g()")
	if got := additions([]*types.Package{second, first}, now); !slices.Equal(got, []string{"p.F", "p.T.B", "p.T.M"}) {
		t.Errorf("got %q", got)
	}
}
