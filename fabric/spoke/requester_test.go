package spoke_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/namespace"
)

// lateChanges would each damage the file "f".
var lateChanges = map[string]func(ctx context.Context, fs fabric.FS, f, other fabric.Ino) error{
	"truncate": func(ctx context.Context, fs fabric.FS, f, _ fabric.Ino) error {
		return errOf(fs.SetAttr(ctx, f, fabric.SetAttr{Set: fabric.SetSize}))
	},
	"chmod": func(ctx context.Context, fs fabric.FS, f, _ fabric.Ino) error {
		return errOf(fs.SetAttr(ctx, f, fabric.SetAttr{Set: fabric.SetMode}))
	},
	"write": func(ctx context.Context, fs fabric.FS, f, _ fabric.Ino) error {
		file, err := fs.Open(ctx, f, fabric.OpenWrite)
		if err != nil {
			return err
		}
		defer file.Close(ctx)
		_, _, err = file.WriteAt(ctx, []byte("late"), 0)
		return err
	},
	"clone": func(ctx context.Context, fs fabric.FS, f, other fabric.Ino) error {
		return errOf(fs.Clone(ctx, f, []fabric.Part{{Ino: other, Len: -1}}))
	},
	"remove": func(ctx context.Context, fs fabric.FS, _, _ fabric.Ino) error {
		return errOf(fs.Remove(ctx, fabric.RootIno, "f", fabric.RemoveFile, fabric.Cond{}))
	},
	"rename": func(ctx context.Context, fs fabric.FS, _, _ fabric.Ino) error {
		_, _, err := fs.Rename(ctx, fabric.RootIno, "other", fabric.RootIno, "f", fabric.RenameReplace)
		return err
	},
	"setxattr": func(ctx context.Context, fs fabric.FS, f, _ fabric.Ino) error {
		return fs.SetXattr(ctx, f, "user.late", nil, fabric.XattrAny)
	},
}

// remoteRequest returns the context of a request that has just arrived, and whose client stays connected for some time.
func remoteRequest(t *testing.T, stays time.Duration) context.Context {
	arrived := time.Now()
	return caller.WithWaiting(t.Context(), func(within time.Duration) bool { return time.Since(arrived) <= min(within, stays) })
}

func TestAnAbandonedChangeNeverLands(t *testing.T) {
	const soon, never = time.Second, time.Hour
	for story, c := range map[string]struct{ sent, canceled, hangsUp, outage time.Duration }{
		"killed":               {0, soon, never, 2 * soon},
		"hangs up":             {0, never, soon, 2 * soon},
		"moves silently":       {0, never, never, expiry},
		"sent without a lease": {expiry, never, never, soon},
	} {
		for name, change := range lateChanges {
			t.Run(story+"/"+name, func(t *testing.T) {
				twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
					fs, f, other := a.fs(), b.add("f", "old"), b.add("other", "other")
					b.sync(other)
					a.Sever()
					time.Sleep(c.sent)
					ctx, cancel := context.WithTimeout(remoteRequest(t, c.hangsUp), c.canceled)
					defer cancel()
					result := make(chan error, 1)
					go func() { result <- change(ctx, fs, f, other) }()
					time.Sleep(c.outage)
					b.sync(b.add("f", " and new"))
					saved, err := b.find("f")
					b.must(err)
					returns["healed"](a)
					if now, err := b.find("f"); <-result == nil || err != nil || now.Version() != saved.Version() {
						t.Fatalf("the change has landed: the file is %q", b.show("f"))
					}
					a.sees("f", "old and new")
					a.must(change(remoteRequest(t, never), fs, f, other))
				})
			})
		}
	}
}

// The link breaks before the hub has a command, or before the spoke has the reply.
func TestAWithdrawnChangeReportsWhatHappened(t *testing.T) {
	for cut, want := range map[time.Duration]fabric.Code{rtt / 4: fabric.Unavailable, 3 * rtt / 4: fabric.OK} {
		twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
			b.sees(".", "{}")
			time.AfterFunc(cut, b.Sever)
			time.AfterFunc(2*time.Second, b.Heal)
			_, _, err := b.fs().Make(remoteRequest(t, time.Second), fabric.RootIno, "f", fabric.NodeSpec{Type: fabric.TypeFile})
			if _, missing := b.find("f"); fabric.CodeOf(err) != want || (missing == nil) != (err == nil) {
				t.Errorf("cut after %v: the create returns %v, and a lookup %v", cut, err, missing)
			}
			for i := range namespace.Slots { // every slot is still in step with the hub
				b.mkdir(fmt.Sprint(i))
			}
			b.add("f", "text")
			a.sees("f", "text")
		})
	}
}

func TestAnAbandonedChangeStopsWaitingAtTheHub(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		a.sync(a.add("f", "text"))
		a.Sever() // the removal must wait for the end of this lease
		if err := lateChanges["remove"](remoteRequest(t, time.Second), b.fs(), 0, 0); fabric.CodeOf(err) != fabric.Unavailable {
			t.Errorf("the removal returns %v", err)
		}
		b.sees("f", "text")
		returns["healed"](a)
	})
}

func TestAnAbandonedChangeIsNotDeferred(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		ctx := remoteRequest(t, 0)
		for _, name := range []string{"a", "b", "c", "d"} {
			a.mkdir(name)
		}
		if trips(func() { a.add("f", "text") }) != 0 {
			t.Fatal("creates are not deferred")
		}
		if err := lateChanges["remove"](ctx, a.fs(), 0, 0); fabric.CodeOf(err) != fabric.Unavailable {
			t.Errorf("the removal returns %v", err)
		}
		b.sees("f", "text")
	})
}
