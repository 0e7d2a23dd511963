package fuse

import (
	"log/slog"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
)

func inMemory() *files {
	return newFiles(Config{}.WithDefaults(), memfs.New(0o777, nil).Show("main", fabric.RootIno, fabric.Policy{}), slog.Default())
}

// A signal does not end a request, unless that is stuck.
func TestInterruptHasAGrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, interrupt := inMemory(), make(chan struct{})
		ctx := f.begin(interrupt)
		defer ctx.end()
		close(interrupt)
		began := time.Now()
		if err := ctx.Err(); err != nil {
			t.Errorf("at the signal: %v", err)
		}
		<-ctx.Done()
		if took := time.Since(began); took != f.grace || ctx.Err() == nil {
			t.Errorf("ended after %v with %v", took, ctx.Err())
		}
	})
}

var inRoot = fuse.InHeader{NodeId: fuse.FUSE_ROOT_ID}

// A name is replaced between each lookup and its use. The kernel tries twice, and the second time must do.
func TestSecondWalkSucceeds(t *testing.T) {
	for _, spec := range []fabric.NodeSpec{{Type: fabric.TypeFile}, {Type: fabric.TypeSymlink, Target: "there"}} {
		synctest.Test(t, func(t *testing.T) {
			f := inMemory()
			fs := f.as(&inRoot)
			replace := func() {
				_, _, err := fs.Make(t.Context(), fs.Root(), "new", spec)
				if err == nil {
					_, _, err = fs.Rename(t.Context(), fs.Root(), "new", fs.Root(), "name", fabric.RenameReplace)
				}
				if err != nil {
					t.Fatal(err)
				}
			}
			replace()
			for _, want := range []fuse.Status{fuse.Status(syscall.ESTALE), fuse.OK} {
				var found fuse.EntryOut
				got := f.Lookup(nil, &inRoot, "name", &found)
				if got != fuse.OK {
					t.Fatal(got)
				}
				replace()
				if at := (fuse.InHeader{NodeId: found.NodeId}); spec.Type == fabric.TypeFile {
					got = f.Open(nil, &fuse.OpenIn{InHeader: at}, &fuse.OpenOut{})
				} else {
					_, got = f.Readlink(nil, &at)
				}
				if got != want {
					t.Errorf("type %d: %v, want %v", spec.Type, got, want)
				}
			}
		})
	}
}

// The kernel asks to create what it has not found. If another site was faster, O_TRUNC is ours to obey.
func TestCreateOfWhatIsThereTruncates(t *testing.T) {
	f := inMemory()
	for range 2 {
		var out fuse.CreateOut
		st := f.Create(nil, &fuse.CreateIn{InHeader: inRoot, Flags: syscall.O_WRONLY | syscall.O_TRUNC, Mode: 0o644}, "name", &out)
		if st != fuse.OK || out.Size != 0 {
			t.Fatalf("%v, %d bytes", st, out.Size)
		}
		if _, st := f.Write(nil, &fuse.WriteIn{Fh: out.Fh}, []byte("text")); st != fuse.OK {
			t.Fatal(st)
		}
	}
}
