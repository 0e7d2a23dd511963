package spoke_test

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// Files that get the same content at once are all published, though the first to be so ends the pin
// that they share.
func TestSameContentAtOnce(t *testing.T) {
	fs := local.NewHub(t).Beside("a", spoke.Config{}).Portal("main").As(fabric.Root())
	for round := range 10 {
		content := bytes.Repeat([]byte{byte(round), 1, 2}, 10_000)
		var wg sync.WaitGroup
		for i := range 8 {
			wg.Go(func() {
				a, _, err := fs.Make(t.Context(), fs.Root(), fmt.Sprint(round, "-", i), fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
				if err != nil {
					t.Error(err)
					return
				}
				f, err := fs.Open(t.Context(), a.Ino, fabric.OpenWrite)
				if err != nil {
					t.Error(err)
					return
				}
				_, _, err = f.WriteAt(t.Context(), content, 0)
				if err := errors.Join(err, f.Sync(t.Context()), f.Close(t.Context())); err != nil {
					t.Error(err)
				}
			})
		}
		wg.Wait()
	}
}

// At a far hub the files advance in step, so that only one of them is published in each round.
func TestManyFilesGetTheSameContentAtAFarHub(t *testing.T) {
	const files = 64
	half := strings.Repeat("x", fabric.MaxInline)
	for name, fill := range map[string]func(a *farSite, f fabric.File, target, source fabric.Ino) error{
		"written": func(a *farSite, f fabric.File, _, _ fabric.Ino) error {
			return errors.Join(a.write(f, half+half), f.Sync(a.t.Context()))
		},
		"cloned": func(a *farSite, _ fabric.File, target, source fabric.Ino) error {
			return errOf(a.fs().Clone(a.t.Context(), target, []fabric.Part{{Ino: source, Len: -1}, {Ino: source, Len: -1}}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			lockSites(t, fabric.Policy{}, func(_ *local.Hub, a, b *farSite) {
				source := a.add("source", half)
				a.mkdir("d")
				targets := map[fabric.Ino]fabric.File{}
				for i := range files {
					path := fmt.Sprint("d/", i)
					target := a.make(path, fabric.TypeFile)
					a.sync(target)
					targets[target] = a.open(path)
				}
				var wg sync.WaitGroup
				for target, f := range targets {
					wg.Go(func() {
						if err := fill(a, f, target, source); err != nil {
							a.t.Error(err)
						}
					})
				}
				wg.Wait()
				if got, want := b.count("d", 'x'), files*2*len(half); got != want {
					a.t.Errorf("the files have %d bytes, want %d", got, want)
				}
			})
		})
	}
}
