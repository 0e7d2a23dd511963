package main

import (
	"bytes"
	"os"
	"testing"
)

func TestGeneratedCodeIsCurrent(t *testing.T) {
	files, err := generate("../../../../..")
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if got, err := os.ReadFile(name); !bytes.Equal(got, want) {
			t.Errorf("%s is out of date: run 'make generate' (%v)", name, err)
		}
	}
}
