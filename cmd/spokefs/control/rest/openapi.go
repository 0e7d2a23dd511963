package rest

import (
	"cmp"
	"encoding"
	"encoding/json"
	"fmt"
	"net/http"
	"path"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

type object = map[string]any

var pathVariable = regexp.MustCompile(`\{(\w+)\}`)

// OpenAPI returns the OpenAPI 3.0 document of the routes.
func OpenAPI(routes []Route) []byte {
	s := newSchemas()
	paths := map[string]object{}
	for _, r := range routes {
		if paths[r.Path] == nil {
			paths[r.Path] = object{}
		}
		paths[r.Path][strings.ToLower(r.Method)] = s.operation(r)
	}
	s.addFilesAPI(paths)
	for _, result := range []any{api.CheckResult{}, api.ScrubResult{}, api.RemovedNamespace{}} { // they appear only in Job.Result
		s.of(reflect.TypeOf(result))
	}
	text, err := json.MarshalIndent(object{
		"openapi": "3.0.3",
		"info": object{
			"title": "spokefs admin API", "version": "1", "description": "Durations are nanoseconds, in fields that end in _ns. " +
				"Sizes are bytes. Spokes serve the operations with the tag files.",
		},
		"servers":  []object{{"url": api.Prefix}},
		"security": []object{{"token": []string{}}},
		"paths":    paths,
		"components": object{
			"schemas": s.byName,
			"securitySchemes": object{
				"token": object{"type": "http", "scheme": "bearer"}, "password": object{"type": "http", "scheme": "basic"},
			},
			"responses": object{"Error": object{
				"description": "The request failed.", "content": s.content(reflect.TypeFor[api.Error]()),
			}},
		},
	}, "", " ")
	if err != nil {
		panic(err) // it has only maps, slices and strings
	}
	return append(text, '\n')
}

// Needs describes who may use the route.
func (r Route) Needs() string {
	switch rule := r.Rule; {
	case r.Public:
		return "no token"
	case rule.Route == "":
		return "any token"
	case rule.PerTenant && !rule.PerNamespace:
		return string(rule.Role) + " of the hub or tenant"
	case !rule.PerNamespace:
		return string(rule.Role) + " of the hub"
	}
	return string(r.Rule.Role)
}

// Tag returns the part of the API to which the route belongs.
func (r Route) Tag() string {
	switch first, _, _ := strings.Cut(r.Path[1:], "/"); first {
	case "openapi.json", "sign-in", "sessions", "session", "browser-sessions":
		return "sessions"
	case "users", "tokens", "groups":
		return "users"
	case "namespaces", "portals", "spokes", "keys", "jobs":
		return first
	}
	return "hub"
}

// schemas collects the schemas of named types.
type schemas struct {
	byName object
	types  map[string]reflect.Type
}

func newSchemas() schemas { return schemas{byName: object{}, types: map[string]reflect.Type{}} }

func (s schemas) operation(r Route) object {
	parameters := []object{}
	for _, m := range pathVariable.FindAllStringSubmatch(r.Path, -1) {
		parameters = append(parameters, object{"name": m[1], "in": "path", "required": true, "schema": object{"type": "string"}})
	}
	for _, p := range r.Parameters {
		parameters = append(parameters, object{
			"name": p.Name, "in": "query", "required": p.Required, "description": p.Help, "schema": object{"type": p.Type},
		})
	}
	if r.Out == reflect.TypeFor[api.Job]() && r.Tag() != "jobs" {
		parameters = append(parameters, object{"name": "Idempotency-Key", "in": "header", "schema": object{"type": "string"},
			"description": "Repeating the request with the same key returns the first job."})
	}
	responses := object{"default": object{"$ref": "#/components/responses/Error"}}
	for _, status := range r.Status {
		response := object{"description": http.StatusText(status)}
		if r.Out != noneType {
			response["content"] = s.content(r.Out)
		}
		responses[fmt.Sprint(status)] = response
	}
	op := object{
		"operationId": r.ID, "summary": r.Summary, "description": "Needs " + r.Needs() + ".",
		"tags": []string{r.Tag()}, "parameters": parameters, "responses": responses,
	}
	if r.In != noneType {
		op["requestBody"] = object{"content": s.content(r.In)}
	}
	if r.Public {
		op["security"] = []object{}
	}
	return op
}

func (s schemas) content(t reflect.Type) object {
	if t == streamType {
		return object{"application/octet-stream": object{"schema": object{"type": "string", "format": "binary"}}}
	}
	return object{"application/json": object{"schema": s.of(t)}}
}

// of returns the schema of a type as encoding/json writes it.
func (s schemas) of(t reflect.Type) object {
	switch t {
	case reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case reflect.TypeFor[json.RawMessage]():
		return object{}
	case reflect.TypeFor[[]byte]():
		return object{"type": "string", "format": "byte"}
	case reflect.TypeFor[system.Role]():
		return object{"type": "string", "enum": []system.Role{system.Viewer, system.Operator, system.Admin}}
	}
	if t.Implements(reflect.TypeFor[encoding.TextMarshaler]()) {
		return object{"type": "string"}
	}
	switch t.Kind() {
	case reflect.Pointer:
		return s.of(t.Elem())
	case reflect.Bool:
		return object{"type": "boolean"}
	case reflect.String:
		return object{"type": "string"}
	case reflect.Float32, reflect.Float64:
		return object{"type": "number"}
	case reflect.Slice, reflect.Array:
		return object{"type": "array", "items": s.of(t.Elem()), "nullable": true}
	case reflect.Map:
		return object{"type": "object", "additionalProperties": s.of(t.Elem()), "nullable": true}
	case reflect.Interface:
		return object{}
	case reflect.Struct:
		return s.structure(t)
	case reflect.Uint64, reflect.Uint:
		return object{"type": "integer", "minimum": 0}
	}
	return object{"type": "integer", "format": "int64"}
}

// schemaNames renames the types whose Go names differ from those of package api, or would collide with them.
var schemaNames = map[string]string{
	"admin.NamespaceInfo": "Namespace", "admin.Namespace": "NamespaceStatus", "admin.Member": "HubNode", "admin.APIToken": "Token",
	"admin.UserGroup": "Group", "admin.Group": "RaftGroup",
	"web.Entry": "FileEntry", "web.Listing": "FileListing", "web.Version": "FileVersion",
	"web.Versions": "FileVersions", "web.Destination": "FileDestination",
}

func (s schemas) structure(t reflect.Type) object {
	if t.Name() == "" || strings.Contains(t.Name(), "[") { // such as a page
		return object{"type": "object", "properties": s.properties(t)}
	}
	pkg := path.Base(t.PkgPath())
	name, renamed := schemaNames[pkg+"."+t.Name()]
	if !renamed {
		if name = t.Name(); !slices.Contains([]string{"api", "admin", "system", "fabric"}, pkg) {
			name = strings.ToUpper(pkg[:1]) + pkg[1:] + name
		}
	}
	if other := s.types[name]; other != nil && other != t {
		name = strings.ToUpper(pkg[:1]) + pkg[1:] + name
	}
	if s.types[name] == nil {
		s.types[name] = t
		s.byName[name] = object{"type": "object", "properties": s.properties(t)}
	}
	return object{"$ref": "#/components/schemas/" + name}
}

func (s schemas) properties(t reflect.Type) object {
	all := object{}
	for _, f := range jsonFields(t) {
		all[f.name] = s.of(f.typ)
	}
	return all
}

// jsonField is a field of a struct as encoding/json writes it.
type jsonField struct {
	name     string
	typ      reflect.Type
	optional bool // it is left out if it is empty
}

func jsonFields(t reflect.Type) (all []jsonField) {
	for _, f := range reflect.VisibleFields(t) {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		if f.IsExported() && name != "-" && !(f.Anonymous && name == "") {
			all = append(all, jsonField{cmp.Or(name, f.Name), f.Type, strings.Contains(options, "omit")})
		}
	}
	return all
}
