package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
)

// tables holds what the generator needs of the rows.
type tables struct {
	operations []operation
	routes     []route
}

// operation is an ops.Op.
type operation struct {
	signature
	doc, route string
	byHand     bool
}

// route is a rest.Route whose client method is generated.
type route struct {
	signature
	method, path, summary string
	bindings              [][2]string // a name, and the expression that fills it
}

type signature struct {
	name   string
	params []param
	result string // empty if there is only the error
}

type param struct{ name, typ string }

var routePattern = regexp.MustCompile(`^(GET|PUT|POST|DELETE) /`)

// readTables finds the rows in the Go files of some directories.
func readTables(dirs ...string) (t tables, err error) {
	for _, dir := range dirs {
		names, _ := filepath.Glob(filepath.Join(dir, "*.go"))
		for _, name := range names {
			if strings.HasSuffix(name, "_test.go") || strings.HasSuffix(name, "_gen.go") {
				continue
			}
			file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.SkipObjectResolution)
			if err != nil {
				return t, err
			}
			for n := range ast.Preorder(file) {
				if err := t.add(n); err != nil {
					return t, fmt.Errorf("%s: %w", name, err)
				}
			}
		}
	}
	return t, nil
}

// add records a node if it is a row: a literal with the field Call, or a call that begins with a method and a path.
func (t *tables) add(n ast.Node) error {
	if call := text(field(n, "Call")); call != "" {
		s, err := parseSignature(call)
		t.operations = append(t.operations, operation{
			signature: s, doc: text(field(n, "Doc")), route: text(field(field(n, "Rule"), "Route")), byHand: field(n, "ByHand") != nil,
		})
		return err
	}
	call, ok := n.(*ast.CallExpr)
	if !ok || len(call.Args) < 4 || !routePattern.MatchString(text(call.Args[0])) || !strings.Contains(text(call.Args[1]), "(") {
		return nil
	}
	declaration, bindings, _ := strings.Cut(text(call.Args[1]), ";")
	s, err := parseSignature(declaration)
	r := route{signature: s, summary: text(call.Args[2])}
	r.method, r.path, _ = strings.Cut(text(call.Args[0]), " ")
	for binding := range strings.FieldsSeq(bindings) {
		name, expression, _ := strings.Cut(binding, "=")
		r.bindings = append(r.bindings, [2]string{name, expression})
	}
	t.routes = append(t.routes, r)
	return err
}

// field returns the value of a key in a composite literal, or nil.
func field(n ast.Node, key string) ast.Expr {
	literal, ok := n.(*ast.CompositeLit)
	if !ok {
		return nil
	}
	for _, e := range literal.Elts {
		if pair, ok := e.(*ast.KeyValueExpr); ok && types.ExprString(pair.Key) == key {
			return pair.Value
		}
	}
	return nil
}

// text returns the value of a string literal or of a sum of them, and "" for anything else.
func text(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		s, _ := strconv.Unquote(e.Value)
		return s
	case *ast.BinaryExpr:
		return text(e.X) + text(e.Y)
	}
	return ""
}

func parseSignature(declaration string) (s signature, err error) {
	name, rest, _ := strings.Cut(declaration, "(")
	e, err := parser.ParseExpr("func(" + rest)
	f, ok := e.(*ast.FuncType)
	if err != nil || !ok || f.Results.NumFields() > 1 {
		return s, fmt.Errorf("%q is not a signature with at most one result", declaration)
	}
	s.name = name
	for _, group := range f.Params.List {
		for _, n := range group.Names {
			s.params = append(s.params, param{n.Name, types.ExprString(group.Type)})
		}
	}
	if f.Results != nil {
		s.result = types.ExprString(f.Results.List[0].Type)
	}
	return s, nil
}

// String returns the signature with its context and its error.
func (s signature) String() string {
	params := []string{"ctx context.Context"}
	for _, p := range s.params {
		params = append(params, p.name+" "+p.typ)
	}
	results := "error"
	if s.result != "" {
		results = "(" + s.result + ", error)"
	}
	return fmt.Sprintf("%s(%s) %s", s.name, strings.Join(params, ", "), results)
}

func (p param) isQuery() bool { return strings.HasSuffix(p.typ, "Query") }
