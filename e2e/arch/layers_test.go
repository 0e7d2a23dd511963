package arch

import "testing"

// layerOf returns the index of the package's layer, or -1 if it has none.
func layerOf(path string) int {
	found, longest := -1, 0
	for i, l := range layers {
		for _, pattern := range l.patterns {
			if pattern == path {
				return i
			}
			if matches(pattern, path) && len(pattern) > longest {
				found, longest = i, len(pattern)
			}
		}
	}
	return found
}

func TestImportsPointDown(t *testing.T) {
	for _, p := range packages(t) {
		path, _ := ours(p.ImportPath)
		own := layerOf(path)
		if own < 0 {
			t.Errorf("%s is in no layer of e2e/arch/layers.go", path)
			continue
		}
		for _, imp := range p.Imports {
			if of, mine := ours(imp); mine && layerOf(of) > own {
				t.Errorf("%s (%s) imports %s, which is above it (%s)", path, layers[own].name, of, layers[layerOf(of)].name)
			}
		}
	}
}
