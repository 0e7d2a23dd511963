package main

import (
	"os"
	"path/filepath"
	"testing"
)

func TestRunLeavesAnIgnoredInterruptIgnored(t *testing.T) {
	s := newShell(t)
	s.write("job", "kill -INT $$; kill -HUP $$")
	cmd := s.command("run -- sh job")
	cmd.Path, cmd.Args = "/bin/sh", append([]string{"sh", "-c", `trap "" INT HUP; exec "$@"`, "sh"}, cmd.Args...)
	must(t, cmd.Run())
}

func TestHookAvoidsADirectoryThatOthersCanWrite(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	for _, want := range []string{first, second} {
		dir, err := writeHookInShared(filepath.Join(first, "missing"), first, second)
		if err != nil || filepath.Dir(dir) != want {
			t.Fatalf("got %q, %v; want a directory in %s", dir, err, want)
		}
		if err := os.Chmod(dir, 0o777); err != nil {
			t.Fatal(err)
		}
	}
	if dir, err := writeHookInShared(first, second); err == nil {
		t.Errorf("got %s, which anybody can write", dir)
	}
}
