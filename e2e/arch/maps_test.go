package arch

import (
	"go/ast"
	"go/types"
	"strings"
	"testing"

	loader "golang.org/x/tools/go/packages"
)

// TestCoresDoNotDependOnMapOrder finds iterations over maps in the pure packages. Go randomizes their order, so
// replicas could diverge and seeds would not replay. Sort the keys, or say in a comment with the word "order", on
// that line or the one above, why the order does not matter.
func TestCoresDoNotDependOnMapOrder(t *testing.T) {
	var pure []string
	for _, p := range packages(t) {
		path, _ := ours(p.ImportPath)
		if _, r, _ := ruleOf(path); r.pure {
			pure = append(pure, p.ImportPath)
		}
	}
	const sample = module + "/e2e/arch/testdata/maporder"
	mode := loader.NeedName | loader.NeedSyntax | loader.NeedTypes | loader.NeedTypesInfo
	pkgs, err := loader.Load(&loader.Config{Mode: mode}, append(pure, sample)...)
	if err != nil || loader.PrintErrors(pkgs) > 0 {
		t.Fatalf("cannot load the pure packages: %v", err)
	}
	for _, p := range pkgs {
		found := unexplainedMapIterations(p)
		if p.PkgPath == sample {
			if len(found) != 3 {
				t.Errorf("found %d of the 3 iterations in the sample: %v", len(found), found)
			}
			continue
		}
		for _, at := range found {
			t.Errorf("%s: a pure package iterates over a map: sort the keys, or say in a comment why the order does not matter", at)
		}
	}
}

func unexplainedMapIterations(p *loader.Package) (found []string) {
	calls := func(n ast.Node, prefixes ...string) bool {
		call, ok := n.(*ast.CallExpr)
		for _, prefix := range prefixes {
			if ok && strings.HasPrefix(types.ExprString(call.Fun), prefix) {
				return true
			}
		}
		return false
	}
	for _, f := range p.Syntax {
		explained := map[int]bool{}
		for _, c := range f.Comments {
			if line := p.Fset.Position(c.End()).Line; strings.Contains(strings.ToLower(c.Text()), "order") {
				explained[line], explained[line+1] = true, true
			}
		}
		ast.PreorderStack(f, nil, func(n ast.Node, stack []ast.Node) bool {
			iterates := calls(n, "maps.Keys", "maps.Values", "maps.All") && !calls(stack[len(stack)-1], "slices.Sorted")
			if r, ok := n.(*ast.RangeStmt); ok {
				_, iterates = p.TypesInfo.TypeOf(r.X).Underlying().(*types.Map)
			}
			if at := p.Fset.Position(n.Pos()); iterates && !explained[at.Line] {
				found = append(found, at.String())
			}
			return true
		})
	}
	return found
}
