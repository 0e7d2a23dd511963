package fsutil

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

func TestRemove(t *testing.T) {
	fs, ctx := memfs.New(0o755, nil).Show("main", fabric.RootIno, fabric.Policy{}).As(fabric.Root()), t.Context()
	expect := func(err error, want fabric.Code) {
		t.Helper()
		if fabric.CodeOf(err) != want {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
	lookup := func(path string) error { _, err := Lookup(ctx, fs, path); return err }
	expect(errors.Join(MkdirAll(ctx, fs, "/tree/a/b"), MkdirAll(ctx, fs, "/other"), ReplaceFile(ctx, fs, "/other/file", strings.NewReader("x"))), fabric.OK)
	for i := range entryBatch + 1 {
		expect(ReplaceFile(ctx, fs, fmt.Sprint("/tree/a/", i), strings.NewReader("x")), fabric.OK)
	}
	tree, _ := Lookup(ctx, fs, "/tree")
	_, _, err := fs.Make(ctx, tree.Ino, "link", fabric.NodeSpec{Type: fabric.TypeSymlink, Target: "../other"})
	expect(err, fabric.OK)

	for _, path := range []string{"", "/", "//", "/tree/..", "/tree/../other", "/tree/.", "/tree/.snapshot"} {
		expect(RemoveAll(ctx, fs, path), fabric.Invalid)
		expect(RemoveContents(ctx, fs, path), fabric.Invalid)
	}
	expect(RemoveAll(ctx, fs, "/tree/link/file"), fabric.NotDir)
	expect(RemoveContents(ctx, fs, "/tree/link"), fabric.NotDir)

	expect(RemoveContents(ctx, fs, "/tree"), fabric.OK)
	expect(lookup("/tree"), fabric.OK)
	expect(lookup("/tree/a"), fabric.NotExist)
	expect(RemoveAll(ctx, fs, "/tree"), fabric.OK)
	expect(lookup("/tree"), fabric.NotExist)
	expect(errors.Join(RemoveAll(ctx, fs, "/tree"), RemoveAll(ctx, fs, "/tree/a/b"), RemoveContents(ctx, fs, "/tree")), fabric.OK)
	expect(lookup("/other/file"), fabric.OK)
}
