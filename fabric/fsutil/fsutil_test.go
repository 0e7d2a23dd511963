package fsutil

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

func TestReplaceFile(t *testing.T) {
	portal := memfs.New(0o755, nil).Show("main", fabric.RootIno, fabric.Policy{})
	fs, ctx := portal.As(fabric.Root()), t.Context()
	check := func(err error, want string) {
		t.Helper()
		var got strings.Builder
		if err = errors.Join(err, ReadFile(ctx, fs, "/a/b/file", &got)); err != nil || got.String() != want {
			t.Fatalf("the file has %q, want %q: %v", &got, want, err)
		}
	}
	check(errors.Join(MkdirAll(ctx, fs, "a"), MkdirAll(ctx, fs, "a//b/"), ReplaceFile(ctx, fs, "/a/b/file", strings.NewReader("precious"))), "precious")
	a, _ := Lookup(ctx, fs, "/a/b/file")
	_, err := fs.SetAttr(ctx, a.Ino, fabric.SetAttr{Set: fabric.SetMode, Mode: 0o600})
	if ReplaceFile(ctx, fs, "/a/b/file", io.MultiReader(strings.NewReader("half"), iotest.ErrReader(io.ErrUnexpectedEOF))) == nil {
		t.Error("an interrupted upload succeeded")
	}
	check(err, "precious")
	check(ReplaceFile(ctx, fs, "/a/b/file", strings.NewReader("whole")), "whole")
	if a, err := Lookup(ctx, fs, "/a/b/file"); err != nil || a.Mode != 0o600 {
		t.Errorf("after an overwrite: %+v, %v", a, err)
	}
	if _, err := Lookup(ctx, fs, "/typo"); fmt.Sprint(err) != "/typo: not exist" {
		t.Errorf("a missing file: %v", err)
	}
}

// overtaken calls a function before each open.
type overtaken struct {
	fabric.FS
	before func() error
}

func (o overtaken) Open(ctx context.Context, ino fabric.Ino, how fabric.OpenMode) (fabric.File, error) {
	if err := o.before(); err != nil {
		return nil, err
	}
	return o.FS.Open(ctx, ino, how)
}

func TestReadFileThatIsBeingReplaced(t *testing.T) {
	fs := memfs.New(0o755, nil).Show("main", fabric.RootIno, fabric.Policy{}).As(fabric.Root())
	write := func(text string) error { return ReplaceFile(t.Context(), fs, "file", strings.NewReader(text)) }
	reader := overtaken{fs, sync.OnceValue(func() error { return write("new") })}
	var got strings.Builder
	if err := errors.Join(write("old"), ReadFile(t.Context(), reader, "file", &got)); err != nil || got.String() != "new" {
		t.Errorf("read %q: %v", &got, err)
	}
}
