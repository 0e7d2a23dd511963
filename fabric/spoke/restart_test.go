package spoke_test

import (
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke"
)

// must returns a value that there is no test without.
func must[T any](t *testing.T) func(v T, err error) T {
	return func(v T, err error) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

// A spoke that is killed with unpublished writes, and comes back, has not lost the file: who wants to
// write it elsewhere gets it with them.
func TestKilledSpokeGoesOn(t *testing.T) {
	h := local.NewHub(t)
	a, b := h.Remote("a", spoke.Config{Linger: time.Hour}), h.Beside("b", spoke.Config{})
	ctx := t.Context()
	at := func(s *local.Spoke) fabric.FS { return s.Portal("main").As(fabric.Root()) }
	file, _, err := at(a).Make(ctx, fabric.RootIno, "log", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
	if err != nil {
		t.Fatal(err)
	}
	add := func(s *local.Spoke, line string) {
		f := must[fabric.File](t)(at(s).Open(ctx, file.Ino, fabric.OpenRead|fabric.OpenWrite))
		if _, _, err := f.Append(ctx, []byte(line)); err != nil {
			t.Error(err)
		}
	}
	add(a, "published\n")
	if err := at(a).Sync(ctx, file.Ino); err != nil {
		t.Fatal(err)
	}
	add(a, "in the journal\n")
	a.Kill()
	done := make(chan struct{})
	go func() {
		defer close(done)
		add(b, "elsewhere\n")
	}()
	for h.Status().Rights.Waiting == 0 {
		time.Sleep(time.Millisecond)
	}
	a.Start()
	<-done
	const want = "published\nin the journal\nelsewhere\n"
	for _, s := range []*local.Spoke{a, b} {
		f := must[fabric.File](t)(at(s).Open(ctx, file.Ino, fabric.OpenRead))
		p := make([]byte, 100)
		if n, err := f.ReadAt(ctx, p, 0); err != nil || string(p[:n]) != want {
			t.Errorf("%q, %v", p[:n], err)
		}
	}
	if n := a.Status().Parked; n != 0 {
		t.Error("parked", n)
	}
}
