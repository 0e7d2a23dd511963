package namespace

import (
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

func TestACachedLock(t *testing.T) {
	const ino = fabric.RootIno
	s := newSlots(t)
	var seq uint32
	send := func(op Op, want fabric.Code) {
		t.Helper()
		r := s.send(seq+1, op).Ops[0]
		if r.Code != want {
			t.Fatalf("%T%+v: %v, want %v", op, op, r.Code, want)
		}
		if !r.Raced {
			seq++
		}
	}
	exclusive := fabric.Lock{Exclusive: true, Owner: 1}
	send(&CacheLock{Ino: ino, Kind: fabric.LockNFS}, fabric.Invalid)
	send(&CacheLock{Ino: ino, Behind: true}, fabric.Locked)
	send(&ReturnLock{Ino: ino}, fabric.NotExist)
	send(&Lock{Ino: ino, Lock: exclusive}, fabric.OK)
	send(&CacheLock{Ino: ino}, fabric.Locked)
	send(&Lock{Ino: ino, Lock: fabric.Lock{Owner: 1}}, fabric.OK)
	send(&CacheLock{Ino: ino}, fabric.OK)
	s.goldenRecords(t, "cached-lock-v1.golden", keyLocks, keyLocked)
	send(&Lock{Ino: ino, Lock: exclusive}, fabric.Unavailable)
	send(&TestLock{Ino: ino, Lock: exclusive}, fabric.Unavailable)
	send(&ReturnLock{Ino: ino, Held: []fabric.Lock{exclusive}}, fabric.Invalid)

	for owner := range uint64(MaxLocks - 1) {
		send(&Lock{Ino: ino, Lock: fabric.Lock{Kind: fabric.LockNFS, Owner: owner}}, fabric.OK)
	}
	send(&ReturnLock{Ino: ino, Held: []fabric.Lock{{Owner: 1}, {Owner: 2}, {Owner: 3}}}, fabric.OK)
	send(&Unlock{Ino: ino, Lock: fabric.Lock{Owner: 1}}, fabric.OK)
	send(&CacheLock{Ino: ino}, fabric.NoSpace)
	if n, bad := len(GetLocks(&s.v, ino)), Check(&s.v); n != MaxLocks+1 || len(bad) > 0 {
		t.Errorf("%d locks; fsck: %v", n, bad)
	}
}
