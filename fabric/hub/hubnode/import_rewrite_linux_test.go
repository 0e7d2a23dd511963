package hubnode

import (
	"bytes"
	"context"
	"errors"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/manifest"
	"github.com/spokefs/spokefs/storage/transfer"
)

// contentOf returns the root of a file.
func (n *nas) contentOf(name string) storage.Ref {
	s, err := n.hub.namespaces.Get("main")
	must(n.t, err)
	ino := n.stat(name).Ino
	v, done := s.State.View()
	defer done()
	file, _ := namespace.GetPartial(v, ino)
	return file.Content.Root
}

// fetchChunk reads one chunk as a spoke without a cache does.
func (n *nas) fetchChunk(root storage.Ref, index int64) (err error) {
	session, _, _, _, err := n.engine().Open(n.t.Context(), "reader", true, namespace.Ticket{})
	must(n.t, err)
	for _, err = range session.Blobs().FetchRange(n.t.Context(), transfer.Request{Class: storage.Demand}, root, index*manifest.ExternalChunk, 1) {
	}
	must(n.t, session.Close(n.t.Context()))
	return err
}

func TestAnImportedFileNeverMixesTwoVersions(t *testing.T) {
	const chunk = manifest.ExternalChunk
	old := bytes.Repeat([]byte("o"), 4*chunk-1)
	edited := slices.Concat(old[:chunk], bytes.Repeat([]byte("n"), 2*chunk), old[3*chunk:])
	then := time.Unix(1_700_000_000, 5)
	write := func(body []byte) func(string) error {
		return func(f string) error { return errors.Join(os.WriteFile(f, body, 0o644), os.Chtimes(f, then, then)) }
	}
	replace := func(body []byte) func(string) error {
		return func(f string) error { return errors.Join(write(body)(f+"2"), os.Rename(f+"2", f)) }
	}
	for name, c := range map[string]struct {
		change func(file string) error
		want   error
	}{
		"chmod":                  {func(f string) error { return os.Chmod(f, 0o600) }, nil},
		"new inode":              {replace(old), nil},
		"growth":                 {write(slices.Concat(old, []byte("more"))), nil},
		"rewrite":                {write(edited), storage.ErrChanged},
		"replacement":            {replace(edited), storage.ErrChanged},
		"edit of a growing file": {write(slices.Concat(edited, []byte("more"))), storage.ErrChanged},
	} {
		t.Run(name, func(t *testing.T) {
			n := startMergingNAS(t, "f")
			must(t, write(old)(n.dir+"f"))
			n.run()
			n.snapshot("s")
			root := n.contentOf("f")
			must(t, n.fetchChunk(root, 1))
			n.stop()
			must(t, c.change(n.dir+"f"))
			n.start(t)
			n.run()
			if err := n.fetchChunk(root, 2); !errors.Is(err, c.want) {
				t.Errorf("the next chunk: %v, want %v", err, c.want)
			}
			var got bytes.Buffer
			err := fsutil.ReadFile(t.Context(), n.root(t), "/.snapshot/s/in/f", &got)
			if !errors.Is(err, c.want) || !bytes.HasPrefix(old, got.Bytes()) || err == nil && got.Len() != len(old) {
				t.Errorf("the snapshot gives %d bytes: %v", got.Len(), err)
			}
			if lost, err := n.engine().CheckImports(t.Context(), 1); err != nil || (len(lost) > 0) != (c.want != nil) {
				t.Errorf("fsck names %q: %v", lost, err)
			}
			// What was read after a harmless change is protected too.
			must(t, write(edited)(n.dir+"f"))
			if err := n.fetchChunk(root, 1); c.want == nil && !errors.Is(err, storage.ErrChanged) {
				t.Errorf("after a later rewrite: %v", err)
			}
		})
	}
}

// editingSource runs edit before each read that ignores the ctime.
type editingSource struct {
	importDirectory
	edit func()
}

type importDirectory interface {
	storage.Source
	GetSimilar(ctx context.Context, key, etag string, off int64, p []byte) error
	Inspect(context.Context, []namespace.ObjectChange) ([]namespace.ObjectChange, []namespace.SourceEntry, error)
	Sample(context.Context, []namespace.ObjectChange) ([]string, error)
	CheckMounted(context.Context, []namespace.Object) error
}

func (s editingSource) GetSimilar(ctx context.Context, key, etag string, off int64, p []byte) error {
	if len(p) > 1 {
		s.edit()
	}
	return s.importDirectory.GetSimilar(ctx, key, etag, off, p)
}

func TestAFileThatIsEditedWhileItIsScannedCountsAsChanged(t *testing.T) {
	n := startMergingNAS(t)
	body := make([]byte, 9*manifest.ExternalChunk)
	n.put("f", string(body))
	n.run()
	root := n.contentOf("f")
	src, err := n.hub.sources.Get(n.spec.Bucket)
	must(t, err)
	edit := func() {
		body[manifest.ExternalChunk]++
		body[8*manifest.ExternalChunk]++
		n.put("f", string(body)+"more")
	}
	edit()
	n.hub.sources.Use(n.spec.Bucket, editingSource{src.(importDirectory), edit})
	if err := n.fetchChunk(root, 0); !errors.Is(err, storage.ErrChanged) {
		t.Error(err)
	}
}
