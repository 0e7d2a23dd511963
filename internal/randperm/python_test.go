package randperm

import (
	"encoding/json"
	"os"
	"slices"
	"testing"
)

// These shuffles decide their first elements last, so those depend on every draw.
func TestShufflesMatchPythonAndNumPy(t *testing.T) {
	var vectors []struct {
		Seed          uint32
		N             int
		NumPy, Python []int32
	}
	text, err := os.ReadFile("testdata/python.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(text, &vectors); err != nil || len(vectors) == 0 {
		t.Fatalf("python.json has no vectors: %v", err)
	}
	for _, want := range vectors {
		numpy, python := NumPy(want.Seed, want.N)[:8], Python(want.Seed, want.N)[:8]
		if !slices.Equal(numpy, want.NumPy) || !slices.Equal(python, want.Python) {
			t.Errorf("got %v and %v, want %+v", numpy, python, want)
		}
	}
}
