package treecopy

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestAFailedCopyLeavesTheLocalFile(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "precious")
	if err := os.WriteFile(path, []byte("old"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		err  error
		want string
	}{{io.ErrUnexpectedEOF, "old"}, {nil, "new"}} {
		err := replaceFile(path, fabric.Permissions{Mode: 0o644}, func(w io.Writer) error {
			io.WriteString(w, "new")
			return c.err
		})
		got, _ := os.ReadFile(path)
		all, _ := os.ReadDir(dir)
		info, _ := os.Stat(path)
		if !errors.Is(err, c.err) || string(got) != c.want || len(all) != 1 || info.Mode() != 0o600 {
			t.Errorf("got %v, content %q, mode %v and %d files; want %v and %q", err, got, info.Mode(), len(all), c.err, c.want)
		}
	}
}
