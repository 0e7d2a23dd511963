package system

import (
	"cmp"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/internal/invariant"
)

func TestACommandOfALaterReleaseStopsTheNode(t *testing.T) {
	for _, cmd := range []string{
		`{"Version":2,"RemoveKey":"abc"}`, `{"Version":1,"Later":true}`, `{"Version":1,"SetKey":{"Access":"abc","Later":true}}`,
	} {
		func() {
			defer func() {
				if _, stopped := recover().(invariant.Violation); !stopped {
					t.Errorf("%s was skipped", cmd)
				}
			}()
			Apply(&kv.Mem{}, 1, []byte(cmd))
		}()
	}
}

// A log of release 0.6.0 may have any of these fields, and would stop a node that has lost one.
func TestEveryReleasedFieldIsKnown(t *testing.T) {
	known := fieldsOf(reflect.TypeFor[Command](), "")
	released, err := os.ReadFile("testdata/fields-v14.golden")
	if err != nil {
		t.Fatal(err)
	}
	for field := range strings.FieldsSeq(string(released)) {
		if !slices.Contains(known, field) {
			t.Errorf("a command no longer has %s", field)
		}
	}
}

// fieldsOf returns the paths of a type's fields in JSON.
func fieldsOf(typ reflect.Type, path string) (all []string) {
	for typ.Kind() == reflect.Pointer || typ.Kind() == reflect.Slice || typ.Kind() == reflect.Map {
		typ = typ.Elem()
	}
	if typ.Kind() != reflect.Struct {
		return nil
	}
	for field := range typ.Fields() {
		name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
		switch {
		case field.Anonymous && name == "":
			all = append(all, fieldsOf(field.Type, path)...)
		case field.IsExported() && name != "-":
			name = path + "." + cmp.Or(name, field.Name)
			all = append(append(all, name), fieldsOf(field.Type, name)...)
		}
	}
	return all
}
