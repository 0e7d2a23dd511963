// Package golden compares what a test makes with a committed file. With -update, it writes the file first.
package golden

import (
	"bytes"
	"flag"
	"os"
	"testing"
)

var update = flag.Bool("update", false, "write the golden and generated files anew")

// Updating reports whether the test was asked to write its files.
func Updating() bool { return *update }

// File returns the content of a file, for a test that has its own way to compare it with got.
func File(t testing.TB, path string, got []byte) []byte {
	t.Helper()
	if *update {
		if err := os.WriteFile(path, got, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return want
}

// Format fails the test unless got is what a file has pinned as a stored form.
func Format(t testing.TB, path string, got []byte) {
	t.Helper()
	if !bytes.Equal(got, File(t, path, got)) {
		t.Errorf("%s differs, and a changed format needs a new version. Got:\n%.4000q", path, got)
	}
}

// Generated fails the test unless a generated file is up to date.
func Generated(t testing.TB, path, want string) {
	t.Helper()
	if string(File(t, path, []byte(want))) != want {
		t.Errorf("%s is out of date: run 'make docs'", path)
	}
}
