package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
)

var (
	featureVersion = regexp.MustCompile(`^uint32\(feature\.\w+\)$`)
	clusterVersion = regexp.MustCompile(`(?i)(\.Level$|^system\.Level\(|clusterVersion|^versionOf\(|\.versionOf\(|\.Version\(\)$)`)
	comparisons    = []token.Token{token.LSS, token.LEQ, token.GTR, token.GEQ, token.EQL, token.NEQ}
)

// TestOnlyTheTableKnowsWhatAVersionHas finds code that decides by a cluster version's number instead of asking
// feature.Has. Comparing two nodes' versions, as the wire does when they connect, involves no such number.
func TestOnlyTheTableKnowsWhatAVersionHas(t *testing.T) {
	const sample = `package sample
		var _ = h.clusterVersion() >= 13
		var _ = uint32(feature.Bulk) <= v
		var _, _ = status.Level == 0, feature.Has(status.Level, feature.Bulk)`
	if found := versionDecisions(t, "sample.go", sample); len(found) != 2 {
		t.Errorf("found %d of the 2 decisions in the sample: %v", len(found), found)
	}
	for _, p := range packages(t) {
		path, _ := ours(p.ImportPath)
		if path == "fabric/feature" || !anyMatch(shipped, path) {
			continue
		}
		for _, name := range p.GoFiles {
			for _, at := range versionDecisions(t, filepath.Join(p.Dir, name), nil) {
				t.Errorf("%s: use feature.Has instead of a cluster version's number", at)
			}
		}
	}
}

func versionDecisions(t *testing.T, file string, source any) (found []string) {
	fset := token.NewFileSet()
	f, err := parser.ParseFile(fset, file, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	ast.Inspect(f, func(n ast.Node) bool {
		b, ok := n.(*ast.BinaryExpr)
		if ok && slices.Contains(comparisons, b.Op) && (isNumberFor(b.X, b.Y) || isNumberFor(b.Y, b.X)) {
			found = append(found, fset.Position(n.Pos()).String())
		}
		return true
	})
	return found
}

// isNumberFor reports whether x is a feature's version, or a literal that other makes a cluster version. 0 means unknown.
func isNumberFor(x, other ast.Expr) bool {
	literal, ok := x.(*ast.BasicLit)
	if ok {
		return literal.Kind == token.INT && literal.Value != "0" && clusterVersion.MatchString(types.ExprString(other))
	}
	return featureVersion.MatchString(types.ExprString(x))
}
