package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

var (
	pathVariable = regexp.MustCompile(`\{(\w+)\}`)
	capital      = regexp.MustCompile(`[A-Z]`)
)

// restClient returns the methods of api.Client.
func restClient(all []route) string {
	var b strings.Builder
	for _, r := range all {
		doc := comment(fmt.Sprintf("%s sends %s %s. %s", r.name, r.method, r.path, r.summary))
		fmt.Fprintf(&b, "\n%sfunc (c *Client) %s {\nreturn %s\n}\n", doc, r.signature, r.request())
	}
	return b.String()
}

// request returns the expression with which the client makes the call.
func (r route) request() string {
	resource, body, writer := r.arguments()
	method := "http.Method" + r.method[:1] + strings.ToLower(r.method[1:])
	switch item, isList := strings.CutPrefix(r.result, "[]"); {
	case writer != "":
		return fmt.Sprintf("c.download(ctx, %s, %s, %s)", method, resource, writer)
	case isList:
		return fmt.Sprintf("list[%s](ctx, c, %s)", item, resource)
	case r.result == "":
		return fmt.Sprintf("c.do(ctx, %s, %s, %s)", method, resource, body)
	}
	return fmt.Sprintf("call[%s](ctx, c, %s, %s, %s)", r.result, method, resource, body)
}

// arguments returns the expressions for the URL, the body and the writer of the answer.
func (r route) arguments() (resource, body, writer string) {
	named, whole := slices.Clone(r.bindings), ""
	body = "nil"
	for _, p := range r.params {
		switch {
		case r.isBound(p):
		case p.typ == "io.Writer":
			writer = p.name
		case p.isQuery():
			whole = ".withAll(" + p.name + ".Values())"
		case p.typ == "SpokeNode":
			named = append(named, [2]string{"spoke", p.name + ".Spoke"}, [2]string{"node", p.name + ".Node"})
		case p.typ == "time.Duration":
			named = append(named, [2]string{"for", p.name + ".String()"})
		case p.typ == "string":
			named = append(named, [2]string{snakeCase(p.name), p.name})
		case p.typ == "bool", p.typ == "int":
			named = append(named, [2]string{snakeCase(p.name), "fmt.Sprint(" + p.name + ")"})
		default:
			body = p.name
		}
	}
	args, query := []string{fmt.Sprintf("%q", pathVariable.ReplaceAllString(r.path, "%s"))}, ""
	for _, m := range pathVariable.FindAllStringSubmatch(r.path, -1) {
		expression := "nothingFills_" + m[1] // the compiler reports it
		if i := slices.IndexFunc(named, func(n [2]string) bool { return n[0] == m[1] }); i >= 0 {
			expression = named[i][1]
		}
		args = append(args, expression)
	}
	for _, n := range named {
		if !r.inPath(n[0]) {
			query += fmt.Sprintf(".with(%q, %s)", n[0], n[1])
		}
	}
	return "at(" + strings.Join(args, ", ") + ")" + query + whole, body, writer
}

func (r route) inPath(name string) bool { return strings.Contains(r.path, "{"+name+"}") }

// isBound reports whether the bindings use an argument up: they pass it whole, or put its fields into the query.
func (r route) isBound(p param) bool {
	return slices.ContainsFunc(r.bindings, func(b [2]string) bool {
		return b[1] == p.name || strings.HasPrefix(b[1], p.name+".") && !r.inPath(b[0])
	})
}

func snakeCase(name string) string { return strings.ToLower(capital.ReplaceAllString(name, "_$0")) }
