package planfs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
)

const validPlan = `{"files":["a"]}`

var (
	alice    = fabric.Cred{UID: 1000, Commit: fabric.CommitSync}
	aliceNFS = fabric.Cred{UID: 1000, Commit: fabric.CommitReply}
	bob      = fabric.Cred{UID: 1001, Commit: fabric.CommitSync}
)

// fixture records submissions, each of which takes a minute of fake time.
type fixture struct {
	*testing.T
	portal, other, real fabric.Portal

	mu        sync.Mutex
	submitted []string // as job@uid
}

func run(t *testing.T, test func(f *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		store := memfs.New(0o777, nil)
		f := &fixture{T: t, real: store.Show("p", fabric.RootIno, fabric.Policy{})}
		store.Show("other", fabric.RootIno, fabric.Policy{})
		portals := New(t.Context(), store, f, slog.New(slog.DiscardHandler))
		f.portal, _ = portals.Portal("p")
		f.other, _ = portals.Portal("other")
		test(f)
	})
}

func (f *fixture) Submit(_ context.Context, r *plan.Reader, doc *plan.Document) (plan.Result, error) {
	if _, err := r.Confine(doc); err != nil {
		return plan.Result{}, err
	}
	time.Sleep(time.Minute)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.submitted = append(f.submitted, fmt.Sprintf("%s@%d", doc.Job, r.Who.UID))
	return plan.Result{Job: doc.Job, Files: len(doc.Files)}, nil
}

func (f *fixture) Report(_ context.Context, r *plan.Reader) (any, error) {
	return fmt.Sprintf("%d in %d", r.Who.UID, uint64(r.Dir)), nil
}

func (f *fixture) want(err, want error) {
	f.Helper()
	if !errors.Is(err, want) {
		f.Fatalf("got %v, want %v", err, want)
	}
}

func (f *fixture) wantSubmitted(jobs ...string) {
	f.Helper()
	f.mu.Lock()
	defer f.mu.Unlock()
	if !slices.Equal(f.submitted, jobs) {
		f.Fatalf("submitted %q, want %q", f.submitted, jobs)
	}
}

func (f *fixture) open(who fabric.Cred, path string, mode fabric.OpenMode) (fabric.File, error) {
	attrs, err := f.portal.As(who).Walk(f.Context(), fabric.RootIno, strings.Split(DirName+"/"+path, "/"))
	if err != nil {
		return nil, err
	}
	return f.portal.As(who).Open(f.Context(), attrs[2].Ino, mode)
}

func (f *fixture) create(who fabric.Cred, name string) (fabric.File, error) {
	if _, _, err := f.portal.As(who).Make(f.Context(), plansIno, name, fabric.NodeSpec{Type: fabric.TypeFile}); err != nil {
		return nil, err
	}
	return f.open(who, "plans/"+name, fabric.OpenWrite)
}

func (f *fixture) write(file fabric.File, text string, off int64) error {
	_, _, err := file.WriteAt(f.Context(), []byte(text), off)
	return err
}

func (f *fixture) wantResult(name, want string) {
	f.Helper()
	file, err := f.open(alice, "results/"+name, fabric.OpenRead)
	f.want(err, nil)
	buf := make([]byte, 1000)
	if n, err := file.ReadAt(f.Context(), buf, 0); err != nil || !strings.Contains(string(buf[:n]), want) {
		f.Fatalf("result %q, %v; want %q", buf[:n], err, want)
	}
}

func TestEachTextIsSubmittedOnce(t *testing.T) {
	run(t, func(f *fixture) {
		file, _ := f.create(aliceNFS, "j")
		// Out of order and synced after every write, as an NFS client may.
		for _, off := range []int{10, 0} {
			f.want(f.write(file, validPlan[off:off+5], int64(off)), nil)
			f.want(file.Sync(f.Context()), nil)
			f.wantResult("j", "incomplete")
		}
		f.want(f.write(file, validPlan[5:10], 5), nil)
		impatient, cancel := context.WithTimeout(f.Context(), time.Second)
		defer cancel()
		f.want(file.Sync(impatient), context.DeadlineExceeded)
		f.want(f.write(file, validPlan[5:10], 5), nil) // the request is sent again
		f.want(file.Sync(f.Context()), nil)
		f.want(file.Sync(f.Context()), nil)
		f.wantSubmitted("j@1000")
		f.wantResult("j", `"files":1`)

		_, err := f.portal.As(alice).SetAttr(f.Context(), file.Ino(), fabric.SetAttr{Set: fabric.SetSize})
		f.want(errors.Join(err, f.write(file, validPlan, 0), file.Sync(f.Context())), nil)
		f.wantSubmitted("j@1000", "j@1000")
	})
}

func TestBadPlansAreNotSubmitted(t *testing.T) {
	run(t, func(f *fixture) {
		for name, text := range map[string]string{"incomplete": validPlan[:9], "JSON": "x", "portal": `{"portal":"q","files":["a"]}`} {
			file, _ := f.create(alice, name)
			f.want(f.write(file, text, 0), nil)
			f.want(file.Sync(f.Context()), fabric.Invalid)
			f.wantResult(name, name)
		}
		empty, _ := f.create(alice, "empty")
		f.want(empty.Sync(f.Context()), fabric.Invalid)
		f.wantResult("empty", "incomplete")
		file, _ := f.create(alice, "big")
		f.want(f.write(file, validPlan, 0), nil)
		f.want(f.write(file, " ", plan.MaxBytes), fabric.TooBig)
		f.want(file.Sync(f.Context()), fabric.TooBig)
		f.wantResult("big", "exceeds 128 MiB")
		f.wantSubmitted()
	})
}

func TestFilesArePrivate(t *testing.T) {
	run(t, func(f *fixture) {
		file, _ := f.create(alice, "j")
		for _, path := range []string{"plans/j", "results/j"} {
			_, err := f.open(bob, path, fabric.OpenRead)
			f.want(err, fabric.Denied)
		}
		_, err := f.portal.As(bob).SetAttr(f.Context(), file.Ino(), fabric.SetAttr{Set: fabric.SetSize})
		f.want(err, fabric.Denied)
		_, err = f.portal.As(bob).Remove(f.Context(), plansIno, "j", fabric.RemoveFile, fabric.Cond{})
		f.want(err, fabric.NotOwner)
	})
}

func TestLimitsAndExpiry(t *testing.T) {
	run(t, func(f *fixture) {
		var last fabric.File
		for i := range maxDrafts / 2 {
			last, _ = f.create(alice, fmt.Sprint(i))
		}
		_, err := f.create(alice, "more")
		f.want(err, fabric.NoSpace)
		_, err = f.create(bob, "bob")
		f.want(err, nil)
		f.want(errors.Join(f.write(last, validPlan, 0), last.Sync(f.Context())), nil)
		_, err = f.create(alice, "more") // takes the place of the submitted one
		f.want(err, nil)
		f.want(last.Sync(f.Context()), fabric.Stale)

		time.Sleep(draftLifetime + time.Second)
		for e := range f.portal.As(alice).ReadDir(f.Context(), plansIno, fabric.Pos{}) {
			f.Fatalf("%s has not expired", e.Name)
		}
	})
}

func TestARealDirectoryIsNotShadowed(t *testing.T) {
	run(t, func(f *fixture) {
		for e := range f.portal.As(alice).ReadDir(f.Context(), fabric.RootIno, fabric.Pos{}) {
			f.Fatalf("the root lists %s", e.Name)
		}
		real, _, err := f.real.As(alice).Make(f.Context(), fabric.RootIno, DirName, fabric.NodeSpec{Type: fabric.TypeDir, Mode: 0o755})
		f.want(err, nil)
		if a, err := f.portal.As(alice).Lookup(f.Context(), fabric.RootIno, DirName); err != nil || a.Ino != real.Ino {
			f.Fatalf("got %+v, %v", a, err)
		}
	})
}
