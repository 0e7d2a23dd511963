package compat

import (
	"bytes"
	"fmt"
	"go/constant"
	"go/types"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

const module = "github.com/spokefs/spokefs/"

// stub renders the exported API of all public packages as the declarations of a single Go package, in which
// fabric/spoke.Config is called X_fabric_spoke__Config. apidiff follows aliases only within a package, so this
// lets it accept a type that has moved and left an alias behind.
type stub struct {
	imports map[string]bool
	queued  map[*types.TypeName]bool
	queue   []*types.TypeName
	decls   []string
}

func renderStub(pkgs []*types.Package) []byte {
	s := &stub{imports: map[string]bool{}, queued: map[*types.TypeName]bool{}}
	for _, p := range pkgs {
		for _, name := range p.Scope().Names() {
			if obj := p.Scope().Lookup(name); isPublic(obj) {
				s.declare(obj)
			}
		}
	}
	for i := 0; i < len(s.queue); i++ {
		s.declareType(s.queue[i])
	}
	var b bytes.Buffer
	b.WriteString("package api\n\n")
	for _, path := range slices.Sorted(maps.Keys(s.imports)) {
		fmt.Fprintf(&b, "import %s %q\n", identifier(path), path)
	}
	slices.Sort(s.decls)
	b.WriteString("\n" + strings.Join(s.decls, "\n") + "\n")
	return b.Bytes()
}

func isPublic(obj types.Object) bool {
	return obj.Exported() && obj.Pkg().Name() != "main" && !strings.Contains(obj.Pkg().Path()+"/", "/internal/")
}

var punctuation = regexp.MustCompile(`\W`)

func identifier(path string) string { return punctuation.ReplaceAllString(path, "_") }

// name returns what the stub calls an object, and makes sure that a type is declared or imported.
func (s *stub) name(obj types.Object) string {
	if obj.Pkg() == nil {
		return obj.Name()
	}
	path, ours := strings.CutPrefix(obj.Pkg().Path(), module)
	if !ours {
		s.imports[path] = true
		return identifier(path) + "." + obj.Name()
	}
	if t, ok := obj.(*types.TypeName); ok && !s.queued[t] {
		s.queued[t], s.queue = true, append(s.queue, t)
	}
	if isPublic(obj) {
		return "X_" + identifier(path) + "__" + obj.Name()
	}
	return "x_" + identifier(path) + "__" + obj.Name()
}

func (s *stub) add(format string, args ...any) {
	s.decls = append(s.decls, fmt.Sprintf(format, args...))
}

func (s *stub) declare(obj types.Object) {
	name := s.name(obj)
	switch obj := obj.(type) {
	case *types.Const:
		value, typ := obj.Val().ExactString(), ""
		if obj.Val().Kind() == constant.Float {
			f, _ := constant.Float64Val(obj.Val())
			value = strconv.FormatFloat(f, 'e', -1, 64)
		}
		if b, ok := obj.Type().(*types.Basic); !ok || b.Info()&types.IsUntyped == 0 {
			typ = " " + s.typ(obj.Type())
		}
		s.add("const %s%s = %s", name, typ, value)
	case *types.Var:
		s.add("var %s %s", name, s.typ(obj.Type()))
	case *types.Func:
		s.add("func %s%s%s { panic(0) }", name, s.typeParams(obj.Signature().TypeParams(), true), s.signature(obj.Signature()))
	}
}

// declareType writes promoted methods out, so that it does not matter which embedded type provides them.
func (s *stub) declareType(obj *types.TypeName) {
	name := s.name(obj)
	named, ok := obj.Type().(*types.Named)
	if !ok {
		s.add("type %s = %s", name, s.typ(obj.Type()))
		return
	}
	s.add("type %s%s %s", name, s.typeParams(named.TypeParams(), true), s.typ(named.Underlying()))
	onValue := types.NewMethodSet(named)
	for m := range types.NewMethodSet(types.NewPointer(named)).Methods() {
		receiver := name + s.typeParams(named.TypeParams(), false)
		if onValue.Lookup(m.Obj().Pkg(), m.Obj().Name()) == nil {
			receiver = "*" + receiver
		}
		if m.Obj().Exported() {
			s.add("func (%s) %s%s", receiver, m.Obj().Name(), s.signature(m.Type().(*types.Signature)))
		}
	}
}

func (s *stub) typeParams(list *types.TypeParamList, constraints bool) string {
	var out []string
	for p := range list.TypeParams() {
		if out = append(out, p.Obj().Name()); constraints {
			out[len(out)-1] += " " + s.typ(p.Constraint())
		}
	}
	return bracket(out)
}

func bracket(list []string) string {
	if len(list) == 0 {
		return ""
	}
	return "[" + strings.Join(list, ", ") + "]"
}

func (s *stub) signature(sig *types.Signature) string {
	var in, out []string
	for v := range sig.Params().Variables() {
		in = append(in, s.typ(v.Type()))
	}
	if sig.Variadic() {
		in[len(in)-1] = "..." + strings.TrimPrefix(in[len(in)-1], "[]")
	}
	for v := range sig.Results().Variables() {
		out = append(out, s.typ(v.Type()))
	}
	return strings.TrimSuffix(fmt.Sprintf("(%s) (%s)", strings.Join(in, ", "), strings.Join(out, ", ")), " ()")
}

func (s *stub) typ(t types.Type) string {
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		var args []string
		for a := range t.TypeArgs().Types() {
			args = append(args, s.typ(a))
		}
		return s.name(t.Origin().Obj()) + bracket(args)
	case *types.Pointer:
		return "*" + s.typ(t.Elem())
	case *types.Slice:
		return "[]" + s.typ(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), s.typ(t.Elem()))
	case *types.Map:
		return "map[" + s.typ(t.Key()) + "]" + s.typ(t.Elem())
	case *types.Chan:
		return [...]string{types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan "}[t.Dir()] + s.typ(t.Elem())
	case *types.Signature:
		return "func" + s.signature(t)
	case *types.Struct:
		return "struct{" + strings.Join(s.fields(t), "; ") + "}"
	case *types.Interface:
		if !t.IsMethodSet() { // a constraint
			return t.String()
		}
		var methods []string
		for m := range t.Methods() {
			if !m.Exported() { // only its own package implements it, so it may grow
				methods = append(methods, "sealed()")
			} else {
				methods = append(methods, m.Name()+s.signature(m.Signature()))
			}
		}
		slices.Sort(methods)
		return "interface{" + strings.Join(slices.Compact(methods), "; ") + "}"
	default:
		return t.String()
	}
}

// fields lists the exported fields of a struct, the promoted ones included, with their tags.
func (s *stub) fields(t *types.Struct) (out []string) {
	seen := map[string]bool{}
	for level := []*types.Struct{t}; len(level) > 0; level = level[1:] {
		for i := range level[0].NumFields() {
			f := level[0].Field(i)
			if seen[f.Name()] {
				continue
			}
			seen[f.Name()] = true
			if tag := level[0].Tag(i); f.Exported() {
				out = append(out, strings.TrimSuffix(fmt.Sprintf("%s %s `%s`", f.Name(), s.typ(f.Type()), tag), " ``"))
			}
			inner := f.Type()
			if p, ok := inner.(*types.Pointer); ok {
				inner = p.Elem()
			}
			if inner, ok := inner.Underlying().(*types.Struct); ok && f.Embedded() {
				level = append(level, inner)
			}
		}
	}
	if !types.Comparable(t) {
		out = append(out, "_ func()")
	}
	return out
}
