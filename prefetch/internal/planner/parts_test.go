package planner

import (
	"go/ast"
	"go/parser"
	"go/token"
	"path/filepath"
	"slices"
	"testing"
)

// The parts share a package because they share the tables of files and units. So the compiler cannot keep them apart.
func TestEachPartKeepsToItsOwnState(t *testing.T) {
	retained := []string{"spares", "passed", "transit", "bulkBytes"}
	forbidden := map[string][]string{
		"catalog":    append([]string{"queue", "pieces", "held", "share"}, retained...),
		"retainer":   {"orders", "queue", "pieces"},
		"dispatcher": append([]string{"orders"}, retained...),
		"observer":   append([]string{"queue", "pieces"}, retained...),
	}
	names, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	checked := map[string]bool{}
	for _, name := range names {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for _, decl := range file.Decls {
			part, method := receiverOf(decl)
			if forbidden[part] == nil {
				continue
			}
			checked[part] = true
			ast.Inspect(method, func(n ast.Node) bool {
				if field, ok := n.(*ast.SelectorExpr); ok && slices.Contains(forbidden[part], field.Sel.Name) {
					t.Errorf("%s.%s uses %s, which belongs to another part", part, method.Name, field.Sel)
				}
				return true
			})
		}
	}
	if len(checked) != len(forbidden) {
		t.Errorf("found methods only of %v", checked)
	}
}

// receiverOf returns the type of a method's pointer receiver, or "".
func receiverOf(decl ast.Decl) (string, *ast.FuncDecl) {
	method, ok := decl.(*ast.FuncDecl)
	if !ok || method.Recv == nil {
		return "", nil
	}
	if pointer, ok := method.Recv.List[0].Type.(*ast.StarExpr); ok {
		if name, ok := pointer.X.(*ast.Ident); ok {
			return name.Name, method
		}
	}
	return "", nil
}
