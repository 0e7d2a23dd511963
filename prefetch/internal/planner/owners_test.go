package planner

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// owners has, for each group of a data set's fields, the types whose methods may assign them. The dispatcher gives the models a
// view. Nobody assigns the other fields of dataSet.
var owners = map[string][]string{
	"members":  {"catalog"},
	"holdings": {"holdings", "retainer"},
	"wants":    {"dispatcher", "view"},
	"activity": {"activity", "observer"},
	"dataSet":  nil,
}

// checkedSource returns the package's source, and the fields that its selectors stand for. Imports are not resolved.
func checkedSource(t *testing.T, fset *token.FileSet) ([]*ast.File, *types.Package, *types.Info) {
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	var files []*ast.File
	for _, name := range slices.DeleteFunc(names, func(n string) bool { return strings.HasSuffix(n, "_test.go") }) {
		f, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	info := &types.Info{Selections: map[*ast.SelectorExpr]*types.Selection{}}
	pkg, _ := (&types.Config{Error: func(error) {}}).Check("planner", fset, files, info)
	return files, pkg, info
}

// groupOf returns the group of the field that an assignment to e changes, or "" if it is no field of a data set.
func groupOf(e ast.Expr, groups map[types.Object]string, info *types.Info) string {
	switch e := e.(type) {
	case *ast.SelectorExpr:
		if s := info.Selections[e]; s != nil && groups[s.Obj()] != "" {
			return groups[s.Obj()]
		}
		return groupOf(e.X, groups, info)
	case *ast.IndexExpr:
		if table, ok := e.X.(*ast.SelectorExpr); !ok || table.Sel.Name != "units" && table.Sel.Name != "files" {
			return groupOf(e.X, groups, info)
		}
	}
	return ""
}

func TestEachFieldHasOneOwner(t *testing.T) {
	fset := token.NewFileSet()
	files, pkg, info := checkedSource(t, fset)
	groups := map[types.Object]string{}
	structs := map[string]string{"traffic": "activity", "members": "", "holdings": "", "wants": "", "activity": "", "dataSet": ""}
	for name, group := range structs {
		for field := range pkg.Scope().Lookup(name).Type().Underlying().(*types.Struct).Fields() {
			groups[field] = cmp.Or(group, name)
		}
	}
	assignments := 0
	for _, file := range files {
		for _, decl := range file.Decls {
			fn, ok := decl.(*ast.FuncDecl)
			if !ok {
				continue
			}
			receiver := ""
			if fn.Recv != nil {
				receiver = strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*")
			}
			for node := range ast.Preorder(fn) {
				var targets []ast.Expr
				switch node := node.(type) {
				case *ast.AssignStmt:
					targets = node.Lhs
				case *ast.IncDecStmt:
					targets = []ast.Expr{node.X}
				}
				for _, target := range targets {
					group := groupOf(target, groups, info)
					if group == "" {
						continue
					}
					if assignments++; !slices.Contains(owners[group], receiver) {
						t.Errorf("%v: %s assigns a field of %s, which only %v may", fset.Position(target.Pos()), fn.Name, group, owners[group])
					}
				}
			}
		}
	}
	if assignments < 50 {
		t.Errorf("only %d assignments were found", assignments)
	}
}
