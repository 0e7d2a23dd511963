package rest

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"

	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/protocols/web"
)

// addFilesAPI adds the operations that spokes serve with [spoke.http].
func (s schemas) addFilesAPI(paths map[string]object) {
	for _, op := range web.Operations() {
		path := "/" + op.Resource + "/{path}"
		if paths[path] == nil {
			paths[path] = object{"servers": []object{{
				"url": "https://{spoke}" + api.Prefix, "description": "A spoke node with [spoke.http], not the hub's admin API.",
				"variables": object{"spoke": object{"default": "localhost:8443"}},
			}}}
		}
		paths[path][strings.ToLower(op.Method)] = s.filesOperation(op)
	}
}

func (s schemas) filesOperation(op web.Operation) object {
	content := func(t reflect.Type) object {
		if t == reflect.TypeFor[web.Content]() {
			t = streamType
		}
		return s.content(t)
	}
	parameters := []object{{"name": "path", "in": "path", "required": true, "schema": object{"type": "string"},
		"description": "PORTAL/dir/name. Its slashes may be percent-encoded."}}
	for _, p := range op.Parameters {
		parameters = append(parameters, object{
			"name": p.Name, "in": p.In, "required": false, "description": p.Help, "schema": object{"type": p.Type},
		})
	}
	responses := object{"default": object{"$ref": "#/components/responses/Error"}}
	for _, status := range op.Status {
		response := object{"description": http.StatusText(status)}
		if op.Out != nil {
			response["content"] = content(op.Out)
		}
		responses[fmt.Sprint(status)] = response
	}
	described := object{
		"operationId": op.ID, "summary": op.Summary, "description": "Needs a user who has a uid.", "tags": []string{"files"},
		"parameters": parameters, "responses": responses, "security": []object{{"token": []string{}}, {"password": []string{}}},
	}
	if op.In != nil {
		described["requestBody"] = object{"content": content(op.In)}
	}
	return described
}
