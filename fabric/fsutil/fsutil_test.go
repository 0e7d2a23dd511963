package fsutil

import (
	"errors"
	"fmt"
	"io"
	"strings"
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
