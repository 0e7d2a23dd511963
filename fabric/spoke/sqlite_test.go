package spoke_test

import (
	"context"
	"errors"
	"testing"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/caller"
)

func TestOneNodeAtATimeUsesAWALDatabase(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, b *farSite) {
		inUse := func(owner uint64) fabric.Lock {
			return fabric.Lock{Kind: fabric.LockPosix, Start: 128, End: 128, Owner: owner}
		}
		open := func(s *farSite, name string, owner uint64) error {
			return s.fs().TryLock(t.Context(), s.make(name, fabric.TypeFile), inUse(owner))
		}
		a.must(errors.Join(open(a, "db-shm", 1), open(a, "db-shm", 2), open(a, "other", 1), open(b, "other", 1)))
		for _, owner := range []uint64{1, 2} {
			if err := open(b, "db-shm", 3); fabric.CodeOf(err) != fabric.NoSpace {
				t.Errorf("a second node opens the database: %v", err)
			}
			a.must(a.fs().Unlock(t.Context(), a.ino("db-shm"), inUse(owner)))
		}
		a.must(open(a, "db-shm", 1)) // the refusals have left no lock
		a.must(a.fs().Unlock(t.Context(), a.ino("db-shm"), inUse(1)))
		b.must(open(b, "db-shm", 3))
	})
}

func TestOneNFSClientAtATimeUsesAWALDatabase(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, _ *local.Hub, a, _ *farSite) {
		ino := a.make("db-shm", fabric.TypeFile)
		inUse := func(owner uint64) fabric.Lock {
			return fabric.Lock{Kind: fabric.LockNFS, Start: 128, End: 128, Owner: owner}
		}
		open := func(machine string, owner uint64) error {
			return a.fs().TryLock(context.WithValue(t.Context(), caller.MachineKey{}, machine), ino, inUse(owner))
		}
		a.must(errors.Join(open("first", 1), open("first", 2)))
		for _, owner := range []uint64{1, 2} {
			if err := open("second", 3); fabric.CodeOf(err) != fabric.NoSpace {
				t.Errorf("a second client opens the database: %v", err)
			}
			a.must(a.fs().Unlock(t.Context(), ino, inUse(owner)))
		}
		other := make(chan error)
		go func() { other <- open("second", 3) }()
		if one, two := open("third", 4), <-other; (one == nil) == (two == nil) {
			t.Errorf("two clients at once get %v and %v", one, two)
		}
	})
}
