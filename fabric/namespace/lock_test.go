package namespace

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/spokefs/spokefs/fabric"
)

// TestLocksAreBytes compares the table with what each owner has locked of each byte.
func TestLocksAreBytes(t *testing.T) {
	const bytes, owners = 24, 3
	rng := rand.New(rand.NewPCG(1, 2))
	var table Locks
	var model [owners][bytes]int // 0 free, 1 shared, 2 exclusive
	for step := range 20_000 {
		from := rng.IntN(bytes)
		h := GrantedLock{Session: fabric.SessionID{byte(rng.IntN(owners))}, Token: uint64(step + 1),
			Kind: fabric.LockPosix, Exclusive: rng.IntN(2) == 0, Start: uint64(from), End: uint64(from + rng.IntN(bytes-from))}
		mode, me := 1, int(h.Session[0])
		if h.Exclusive {
			mode = 2
		}
		free := true
		for o := range model {
			for b := h.Start; b <= h.End; b++ {
				free = free && (o == me || model[o][b] == 0 || model[o][b]+mode < 3)
			}
		}
		switch _, taken := table.Conflict(h); {
		case taken == free:
			t.Fatalf("step %d: %+v: in the way: %v, want %v, in %+v", step, h, taken, !free, table)
		case rng.IntN(3) == 0:
			table, mode = table.Without(h), 0
		case !free:
			continue
		default:
			table = table.With(h)
		}
		for b := h.Start; b <= h.End; b++ {
			model[me][b] = mode
		}
		pieces := 0
		for o := range model {
			for b, m := range model[o] {
				if m != 0 && (b == 0 || model[o][b-1] != m) {
					pieces++
				}
			}
		}
		var got [owners][bytes]int
		for _, x := range table {
			for b := x.Start; b <= x.End; b++ {
				got[x.Session[0]][b]++
				if x.Exclusive {
					got[x.Session[0]][b]++
				}
			}
		}
		if got != model || len(table) != pieces {
			t.Fatalf("step %d: %+v gives %d pieces, want %d: %+v", step, h, len(table), pieces, table)
		}
	}
}

func TestLocksOfNFSClientsOutliveTheProcess(t *testing.T) {
	s := newSlots(t)
	nfs := func(start, end uint64) *Lock {
		return &Lock{Ino: fabric.RootIno, Lock: fabric.Lock{Kind: fabric.LockNFS, Exclusive: true, Start: start, End: end, Owner: 1}}
	}
	expect := func(when string, want ...[2]uint64) {
		t.Helper()
		var got [][2]uint64
		for _, h := range GetLocks(&s.v, fabric.RootIno) {
			got = append(got, [2]uint64{h.Start, h.End})
		}
		if bad := Check(&s.v); !slices.Equal(got, want) || len(bad) != 0 {
			t.Errorf("%s: locks %v, want %v; fsck: %v", when, got, want, bad)
		}
	}
	s.send(1, nfs(0, 9))
	s.send(2, &Lock{Ino: fabric.RootIno, Lock: fabric.Lock{Kind: fabric.LockPosix, Start: 20, End: 29, Owner: 2}})
	for i, kind := range []fabric.LockKind{fabric.LockFlock, fabric.LockPosix} {
		if r := s.send(uint32(3+i), &Lock{Ino: fabric.RootIno, Lock: fabric.Lock{Kind: kind, End: 5, Owner: 1}}).Ops[0]; r.Code != fabric.Locked {
			t.Errorf("a lock of kind %d beside that of an NFS client: %v", kind, r.Code)
		}
	}
	s.from.Epoch = s.hub(&Reopen{ID: s.from.Session, Epoch: s.from.Epoch}).Ops[0].Epoch
	expect("after the restart", [2]uint64{0, 9})
	s.send(1, nfs(0, 4))
	s.send(2, &Unlock{Lock: fabric.Lock{Kind: fabric.LockNFS}})
	expect("after the grace period", [2]uint64{0, 4})
	s.hub(&ExpireSession{ID: s.from.Session, Epoch: s.from.Epoch})
	expect("after the session")
}

func TestLocksEndWithTheSession(t *testing.T) {
	s := newSlots(t)
	other := s.hub(&OpenSession{ID: fabric.SessionID{2}, Node: "other"}).Ops[0].Epoch
	l := fabric.Lock{Kind: fabric.LockFlock, Exclusive: true, Owner: 1}
	first := s.send(1, &Lock{Ino: fabric.RootIno, Lock: l}).Ops[0]
	ask := func(seq uint32) OpResult {
		return s.apply(Command{From: Origin{Session: fabric.SessionID{2}, Epoch: other, Seq: seq}, Ops: []Op{&Lock{Ino: fabric.RootIno, Lock: l}}}).Ops[0]
	}
	if r := ask(1); first.Code != fabric.OK || r.Code != fabric.Locked || r.Lock != first.Lock {
		t.Errorf("first %+v, the other one %+v", first, r)
	}
	s.hub(&ExpireSession{ID: s.from.Session, Epoch: s.from.Epoch})
	if r := ask(2); r.Code != fabric.OK || r.Lock.Token <= first.Lock.Token {
		t.Errorf("after the end of the session: %+v, the token before was %d", r, first.Lock.Token)
	}
	if bad := Check(&s.v); len(bad) != 0 {
		t.Errorf("fsck: %v", bad)
	}
}
