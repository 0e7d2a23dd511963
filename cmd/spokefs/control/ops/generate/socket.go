package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// takesJSON reports whether the operation's argument, or its lack of one, is a JSON body.
func (op operation) takesJSON() bool {
	return strings.HasPrefix(op.route, "POST ") && !slices.ContainsFunc(op.params, func(p param) bool { return p.typ == "io.Reader" })
}

// socketClient returns the methods of admin.Client.
func socketClient(all []operation) string {
	var b strings.Builder
	for _, op := range all {
		if !op.byHand {
			fmt.Fprintf(&b, "\n%sfunc (c *Client) %s {\nreturn %s\n}\n", comment(op.name+" "+op.doc), op.signature, op.request())
		}
	}
	return b.String()
}

// request returns the expression with which the client makes the call.
func (op operation) request() string {
	query, body, writer := "nil", "nil", "nil"
	if op.takesJSON() {
		body = "struct{}{}"
	}
	var values []string
	for _, p := range op.params {
		switch {
		case op.takesJSON(), p.typ == "io.Reader":
			body = p.name
		case p.typ == "io.Writer":
			writer = p.name
		case p.isQuery():
			query = p.name + ".Values()"
		case p.typ == "time.Duration":
			values = append(values, fmt.Sprintf(`"for": {%s.String()}`, p.name))
		default:
			values = append(values, fmt.Sprintf("%q: {%[1]s}", p.name))
		}
	}
	if values != nil {
		query = "url.Values{" + strings.Join(values, ", ") + "}"
	}
	if op.result == "" {
		return fmt.Sprintf("c.do(ctx, %q, %s, %s, %s)", op.route, query, body, writer)
	}
	return fmt.Sprintf("call[%s](ctx, c, %q, %s, %s)", op.result, op.route, query, body)
}

// socketRoutes returns the function that adds the routes of a node's methods.
func socketRoutes(all []operation) string {
	var b strings.Builder
	b.WriteString("\nfunc addRoutes(mux *http.ServeMux, node Node) {\n")
	for _, op := range all {
		if !op.byHand {
			fmt.Fprintf(&b, "if n, ok := implementer[interface{ %s }](node); ok {\n%s\n}\n", op.signature, op.handler())
		}
	}
	return b.String() + "}\n"
}

// handler returns the statement that serves the operation with the method of n.
func (op operation) handler() string {
	noResult := ""
	if op.result == "" {
		noResult = "nil, "
	}
	if op.takesJSON() {
		arg, passed := "_ struct{}", ""
		if len(op.params) > 0 {
			arg, passed = "arg "+op.params[0].typ, ", arg"
		}
		const format = "post(mux, %q, func(ctx context.Context, %s) (any, error) {\nreturn %sn.%s(ctx%s)\n})"
		return fmt.Sprintf(format, op.route, arg, noResult, op.name, passed)
	}
	head := fmt.Sprintf("answer(mux, %q, func(r *http.Request) (any, error) {\n", op.route)
	noValue := "nil, "
	args, parser := []string{"r.Context()"}, ""
	for _, p := range op.params {
		arg := fmt.Sprintf("r.URL.Query().Get(%q)", p.name)
		switch {
		case p.typ == "io.Reader":
			arg = "r.Body"
		case p.typ == "io.Writer":
			arg = "w"
			head = fmt.Sprintf("stream(mux, %q, func(r *http.Request, w io.Writer) error {\n", op.route)
			noValue, noResult = "", ""
		case p.isQuery():
			arg, parser = "parsed", "Parse"+p.typ
		case p.typ == "time.Duration":
			arg, parser = "parsed", "parseDuration"
		}
		args = append(args, arg)
	}
	if parser != "" {
		head += fmt.Sprintf("parsed, err := %s(r.URL.Query())\nif err != nil {\nreturn %serr\n}\n", parser, noValue)
	}
	return fmt.Sprintf("%sreturn %sn.%s(%s)\n})", head, noResult, op.name, strings.Join(args, ", "))
}

// adminType matches the start of a type that has no package.
var adminType = regexp.MustCompile(`^(\[\])?([A-Z])`)

// nodeInterface returns ops.Node.
func nodeInterface(all []operation) string {
	qualify := func(typ string) string { return adminType.ReplaceAllString(typ, "${1}admin.$2") }
	var b strings.Builder
	b.WriteString("\n// Node has the method of every operation. It is safe for concurrent use, and its errors carry a fabric.Code.\n")
	b.WriteString("type Node interface {\n")
	for _, op := range all {
		s := signature{name: op.name, result: qualify(op.result)}
		for _, p := range op.params {
			s.params = append(s.params, param{p.name, qualify(p.typ)})
		}
		fmt.Fprintf(&b, "%s%s\n", comment(op.name+" "+op.doc), s)
	}
	return b.String() + "}\n"
}
