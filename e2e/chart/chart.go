// Package chart renders the Helm chart for tests. Its own tests check the chart, the image and the Compose file without
// a cluster, and e2e/kube installs the chart.
package chart

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"go.yaml.in/yaml/v3"
)

// The paths are relative to any directory in e2e.
const (
	// Dir is the chart.
	Dir = "../../deploy/helm/spokefs"
	// FieldsFile lists the fields that a real API server has accepted, as Fields returns them.
	FieldsFile = "../chart/testdata/fields.txt"
)

// Helm returns the path of helm, and installs it if necessary.
var Helm = sync.OnceValues(func() (string, error) {
	if path := os.Getenv("SPOKEFS_HELM"); path != "" {
		return path, nil
	}
	cmd := exec.Command("../kube/tools.sh", "helm")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	path := strings.TrimSpace(strings.TrimPrefix(string(out), "export SPOKEFS_HELM="))
	if err != nil || path == "" {
		return "", errors.Join(errors.New("e2e/kube/tools.sh could not install helm"), err)
	}
	return path, nil
})

// ValueFiles returns the sets of values under test: those of the tests, and those of the recipes in the manual.
func ValueFiles() []string {
	own, _ := filepath.Glob("../chart/testdata/*.yaml")
	recipes, _ := filepath.Glob("../../docs/recipes/values/*.yaml")
	return append(own, recipes...)
}

// Run runs helm without access to any cluster. An error has what it printed.
func Run(args ...string) ([]byte, error) {
	helm, err := Helm()
	if err != nil {
		return nil, err
	}
	var stderr bytes.Buffer
	cmd := exec.Command(helm, args...)
	cmd.Env, cmd.Stderr = append(os.Environ(), "KUBECONFIG="+os.DevNull), &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("helm: %w\n%s%s", err, out, &stderr)
	}
	return out, nil
}

// Render returns the objects of the release "fs" in the namespace "storage". args are further flags of helm.
func Render(args ...string) (objects []Value, err error) {
	out, err := Run(append([]string{"template", "fs", Dir, "--namespace=storage", "--set=registry=localhost"}, args...)...)
	if err != nil {
		return nil, err
	}
	return Parse(out)
}

// Parse returns the documents of a YAML stream. It refuses duplicate keys.
func Parse(text []byte) (documents []Value, err error) {
	for d := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var v Value
		if err := d.Decode(&v.Raw); err == io.EOF {
			return documents, nil
		} else if err != nil {
			return nil, err
		}
		if v.Raw != nil {
			documents = append(documents, v)
		}
	}
}

// Value is a part of a YAML or JSON document. What is missing is empty.
type Value struct{ Raw any }

// Get follows keys that are separated by dots.
func (v Value) Get(path string) Value {
	for key := range strings.SplitSeq(path, ".") {
		v = v.Map()[key]
	}
	return v
}

// Map returns the entries of a map.
func (v Value) Map() map[string]Value {
	raw, _ := v.Raw.(map[string]any)
	entries := map[string]Value{}
	for key, x := range raw {
		entries[key] = Value{x}
	}
	return entries
}

// List returns the items of a list.
func (v Value) List() (items []Value) {
	raw, _ := v.Raw.([]any)
	for _, x := range raw {
		items = append(items, Value{x})
	}
	return items
}

// Strings returns the items of a list as text.
func (v Value) Strings() (items []string) {
	for _, x := range v.List() {
		items = append(items, x.String())
	}
	return items
}

func (v Value) String() string {
	if v.Raw == nil {
		return ""
	}
	return fmt.Sprint(v.Raw)
}

// ID returns KIND/NAME of a Kubernetes object.
func (v Value) ID() string { return v.Get("kind").String() + "/" + v.Get("metadata.name").String() }

// IsCustom reports whether an object's kind needs a CustomResourceDefinition.
func (v Value) IsCustom() bool {
	group, _, _ := strings.Cut(v.Get("apiVersion").String(), "/")
	return group == "monitoring.coreos.com" || group == "snapshot.storage.k8s.io"
}

// Fields returns the path and type of each field that objects of Kubernetes's own kinds set, sorted.
func Fields(objects []Value) []string {
	freeKeys := []string{"labels", "matchLabels", "annotations", "nodeSelector", "data", "parameters", "requests", "limits"}
	found := map[string]bool{}
	var walk func(path string, v Value)
	walk = func(path string, v Value) {
		switch v.Raw.(type) {
		case map[string]any:
			free := slices.Contains(freeKeys, path[strings.LastIndexAny(path, " .")+1:]) ||
				strings.HasSuffix(path, "Service .spec.selector")
			for key, x := range v.Map() {
				if free {
					key = "*"
				}
				walk(path+"."+key, x)
			}
		case []any:
			for _, x := range v.List() {
				walk(path+"[]", x)
			}
		default:
			found[fmt.Sprintf("%s %T", path, v.Raw)] = true
		}
	}
	for _, o := range objects {
		if !o.IsCustom() {
			walk(fmt.Sprint(o.Get("apiVersion"), " ", o.Get("kind"), " "), o)
		}
	}
	return slices.Sorted(maps.Keys(found))
}
