package rest

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
)

// TypeScript returns the types of the routes' bodies as TypeScript interfaces, under their names in the OpenAPI document.
func TypeScript(routes []Route) string {
	s := newSchemas()
	for _, r := range routes {
		s.operation(r)
	}
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s.types)) {
		fmt.Fprintf(&b, "\nexport interface %s {\n", name)
		for _, f := range jsonFields(s.types[name]) {
			b.WriteString("  " + s.typeScriptField(f) + ";\n")
		}
		b.WriteString("}\n")
	}
	return b.String()
}

// typeScriptField declares a field as the console sees it. Its client reads a null as an empty list.
func (s schemas) typeScriptField(f jsonField) string {
	if f.optional {
		return f.name + "?: " + typeScriptOf(s.of(f.typ))
	}
	return f.name + ": " + typeScriptOf(s.of(f.typ))
}

func typeScriptOf(schema object) string {
	if ref, ok := schema["$ref"].(string); ok {
		return path.Base(ref)
	}
	if values, ok := schema["enum"]; ok {
		return strings.ReplaceAll(strings.Trim(fmt.Sprintf("%q", values), "[]"), " ", " | ")
	}
	switch schema["type"] {
	case "string", "boolean":
		return schema["type"].(string)
	case "integer", "number":
		return "number"
	case "array":
		return typeScriptOf(schema["items"].(object)) + "[]"
	}
	if values, ok := schema["additionalProperties"].(object); ok {
		return "Record<string, " + typeScriptOf(values) + ">"
	}
	return "unknown"
}
