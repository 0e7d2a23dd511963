package spoke_test

import (
	"context"
	"iter"
	"reflect"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
)

// callWith calls a method with an inode wherever it takes one, and returns its error.
func callWith(ctx context.Context, method reflect.Value, ino fabric.Ino) error {
	var args []reflect.Value
	for typ := range method.Type().Ins() {
		arg := reflect.Zero(typ)
		for _, known := range []any{ctx, ino, "name", []string{"name"}, []byte("x"), int64(1)} {
			if reflect.TypeOf(known).AssignableTo(typ) {
				arg = reflect.ValueOf(known)
			}
		}
		args = append(args, arg)
	}
	results := method.Call(args)
	switch last := results[len(results)-1].Interface().(type) {
	case iter.Seq2[fabric.Entry, error]:
		for _, err := range last {
			return err
		}
	case error:
		return last
	}
	return nil
}

// Every method of the interfaces is called, so that a new one cannot forget the check.
func TestWithdrawnAccessRefusesEveryCall(t *testing.T) {
	stillWork := []string{"Root", "Ino", "Sync", "Unlock", "Discard", "Close"}
	permitted := true
	for name, withdraw := range map[string]func(s *farSite){
		"removed":           func(s *farSite) { s.Site.Remove("main") },
		"another directory": func(s *farSite) { s.Site.Set("main", s.Spoke.Spoke, "/d", fabric.Policy{}) },
		"not permitted":     func(*farSite) { permitted = false },
	} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, _ *farSite) {
			permitted = true
			a.who.Permit = func(*fabric.Policy) bool { return permitted }
			ctx, fs, ino := t.Context(), a.fs(), a.add("f", "text")
			file, err := fs.Open(ctx, ino, fabric.OpenRead|fabric.OpenWrite)
			a.must(err)
			withdraw(a)
			for typ, value := range map[reflect.Type]any{
				reflect.TypeFor[fabric.FS](): fs, reflect.TypeFor[fabric.DirStatFS](): fs, reflect.TypeFor[fabric.ContentIdentifier](): fs,
				reflect.TypeFor[fabric.File](): file, reflect.TypeFor[fabric.Extender](): file, reflect.TypeFor[fabric.Reserver](): file,
			} {
				for method := range typ.Methods() {
					if slices.Contains(stillWork, method.Name) {
						continue
					}
					if err := callWith(ctx, reflect.ValueOf(value).MethodByName(method.Name), ino); fabric.CodeOf(err) != fabric.Denied {
						t.Errorf("%s: %s.%s returns %v", name, typ.Name(), method.Name, err)
					}
				}
			}
			a.must(file.Sync(ctx))

			permitted = true
			a.fs() // sets the portal again
			if _, err := file.ReadAt(ctx, make([]byte, 4), 0); err != nil {
				t.Errorf("%s, and given back: %v", name, err)
			}
			a.must(file.Close(ctx))
		})
	}
}
