package spoke

import (
	"context"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/spoke/internal/snapshot"
)

// may returns the part of want that the caller has on an inode.
func (v *view) may(ctx context.Context, a *fabric.Attr, want fabric.Perm) (fabric.Perm, error) {
	got := v.who.May(a, want)
	if got == 0 || !v.isGuarded(a.Ino) {
		return got, nil
	}
	return v.check().May(ctx, a, got)
}

// require refuses a caller who lacks any of want.
func (v *view) require(ctx context.Context, a *fabric.Attr, want fabric.Perm) error {
	got, err := v.may(ctx, a, want)
	if err == nil && got != want {
		return fabric.Denied
	}
	return err
}

// isGuarded reports whether an inode's mode alone does not say what the caller may do. In a snapshot's portal it does.
func (v *view) isGuarded(ino fabric.Ino) bool {
	return snapshot.Guarded(ino) && v.who.UID != 0 && v.p.snapshot == nil
}

func (v *view) check() snapshot.Check {
	return snapshot.Check{Guard: v.s.snapshots.Guard, Live: v.resolver().Resolver, Root: v.p.root, Who: &v.who}
}

// Withdrawn implements fabric.WithdrawalReader.
func (v *view) Withdrawn(ctx context.Context, then fabric.Attr) (fabric.Permissions, error) {
	if !snapshot.Guarded(then.Ino) || v.p.snapshot != nil {
		return then.Permissions(), nil
	}
	ctx, cancel := v.withFailAfter(ctx)
	defer cancel()
	return v.check().Withdrawn(ctx, &then)
}

// expectedFiles collects the files of a listing that the guard may be asked about next.
type expectedFiles struct {
	guard *snapshot.Guard // nil if it will not be
	inos  []fabric.Ino
}

// expectedAtOnce is within what the hub answers in one call.
const expectedAtOnce = 1024

func (v *view) expectFilesOf(dir fabric.Ino) expectedFiles {
	if !v.isGuarded(dir) {
		return expectedFiles{}
	}
	return expectedFiles{guard: v.s.snapshots.Guard}
}

func (x *expectedFiles) add(ino fabric.Ino) {
	if x.guard == nil {
		return
	}
	if x.inos = append(x.inos, ino.Live()); len(x.inos) == expectedAtOnce {
		x.flush()
	}
}

func (x *expectedFiles) flush() {
	if len(x.inos) > 0 {
		x.guard.Expect(x.inos)
		x.inos = nil
	}
}
