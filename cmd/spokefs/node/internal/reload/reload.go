// Package reload applies a changed config file to a running node. Parts of the node register the keys that they can
// change; any other key that has changed is reported as needing a restart.
package reload

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/spokefs/spokefs/fabric/config"
)

// Reloader knows the settings in effect, and who can change them. It is safe for concurrent use.
type Reloader struct {
	mu       sync.Mutex
	running  map[string]any // the value in effect, by key
	handlers []handler
}

type handler struct {
	key   string
	apply func(config.Config) error
}

// covers reports whether the handler is responsible for a key: its own, or one in its table.
func (h handler) covers(key string) bool { return key == h.key || strings.HasPrefix(key, h.key+".") }

// New returns a Reloader for a node that was started with cfg.
func New(cfg config.Config) *Reloader { return &Reloader{running: flatten(cfg)} }

// Handle makes a key such as "spoke.fuse", or a whole table such as "hub.backup", reloadable.
//
// apply is called at every reload, even if the key has not changed, because a file that it names may have. The
// configuration is valid, and has the [hub] and [spoke] tables that the node was started with. If apply fails, it
// should leave the old setting in effect.
func (r *Reloader) Handle(key string, apply func(config.Config) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.handlers = append(r.handlers, handler{key, apply})
}

// Result lists the keys that differed from those in effect. It has no values, because they may be secret.
type Result struct {
	Applied     []string
	NeedRestart []string
}

// Reload applies what can be applied. A handler that fails does not stop the others, and its keys are in neither list.
func (r *Reloader) Reload(cfg config.Config) (Result, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	next := flatten(cfg)
	for _, table := range []string{"hub", "spoke"} {
		if r.running[table] != next[table] {
			return Result{}, fmt.Errorf("adding or removing the [%s] table needs a restart; nothing was changed", table)
		}
	}
	var errs []error
	var failed []handler
	for _, h := range r.handlers {
		if err := h.apply(cfg); err != nil {
			errs, failed = append(errs, fmt.Errorf("%s: %w", h.key, err)), append(failed, h)
		}
	}
	var result Result
	for _, key := range slices.Sorted(maps.Keys(next)) {
		covers := func(h handler) bool { return h.covers(key) }
		switch {
		case reflect.DeepEqual(r.running[key], next[key]) || slices.ContainsFunc(failed, covers):
		case slices.ContainsFunc(r.handlers, covers):
			result.Applied, r.running[key] = append(result.Applied, key), next[key]
		default:
			result.NeedRestart = append(result.NeedRestart, key)
		}
	}
	return result, errors.Join(errs...)
}

// flatten returns the value of every key by its full name, and for "hub" and "spoke" whether that table is present.
// A list of tables is one value.
func flatten(cfg config.Config) map[string]any {
	values := map[string]any{"hub": cfg.Hub != nil, "spoke": cfg.Spoke != nil}
	var walk func(name string, v reflect.Value)
	walk = func(name string, v reflect.Value) {
		if !isTable(v.Type()) {
			values[name] = v.Interface()
			return
		}
		if v.Kind() == reflect.Pointer && v.IsNil() {
			v = reflect.New(v.Type().Elem())
		}
		for field, value := range reflect.Indirect(v).Fields() {
			if key := field.Tag.Get("toml"); key != "" && key != "-" {
				walk(strings.TrimPrefix(name+"."+key, "."), value)
			}
		}
	}
	walk("", reflect.ValueOf(cfg))
	return values
}

// isTable tells a table from a value that is also a struct, such as a size.
func isTable(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.Kind() == reflect.Struct && t.NumField() > 0 && t.Field(0).Tag.Get("toml") != ""
}
