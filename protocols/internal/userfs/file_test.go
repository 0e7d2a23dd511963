package userfs

import (
	"context"
	"io"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// These three call a function before each open.
type (
	overtakenPortals struct {
		fabric.Portals
		before func()
	}
	overtakenPortal struct {
		fabric.Portal
		before func()
	}
	overtakenFS struct {
		fabric.FS
		before func()
	}
)

func (o overtakenPortals) Portal(name string) (fabric.Portal, error) {
	p, err := o.Portals.Portal(name)
	return overtakenPortal{p, o.before}, err
}

func (o overtakenPortal) As(who fabric.Cred) fabric.FS {
	return overtakenFS{o.Portal.As(who), o.before}
}

func (o overtakenFS) Open(ctx context.Context, ino fabric.Ino, how fabric.OpenMode) (fabric.File, error) {
	o.before()
	return o.FS.Open(ctx, ino, how)
}

func TestOpenAFileThatIsBeingReplaced(t *testing.T) {
	const name = "all/secret"
	for _, open := range []func(FS) (*File, error){
		func(fs FS) (*File, error) { return fs.Open(t.Context(), name, os.O_RDONLY, 0) },
		func(fs FS) (*File, error) { return fs.OpenVersion(t.Context(), name) },
	} {
		writer, _ := jail(t)
		replace := sync.OnceFunc(func() {
			_, _, err := writer.Put(t.Context(), name, strings.NewReader("new"), fabric.Cond{})
			must(t, err)
		})
		file, err := open(NewTree(overtakenPortals{writer.portals, replace}, "sftp", nil).As(writer.user))
		must(t, err)
		if got, err := io.ReadAll(io.NewSectionReader(file, 0, 100)); string(got) != "new" {
			t.Errorf("read %q: %v", got, err)
		}
		must(t, file.Close())
	}
}
