package namespace

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// siteNode sends ops in a session of its own.
type siteNode struct {
	s     *slots
	name  string
	from  Origin
	claim uint32
}

func (s *slots) siteNode(name string) *siteNode {
	n := &siteNode{s: s, name: name, from: Origin{Session: fabric.SessionID{2, byte(s.index), byte(s.index >> 8)}}}
	n.from.Epoch = s.hub(&OpenSession{ID: n.from.Session, Node: name}).Ops[0].Epoch
	return n
}

func (n *siteNode) do(o Op) OpResult {
	n.from.Seq++
	return n.s.apply(Command{From: n.from, Ops: []Op{o}}).Ops[0]
}

func (n *siteNode) claimAt(arrived fabric.Time) fabric.Code {
	res := n.do(&ClaimClient{Mount: 1, Arrived: arrived, Grace: time.Minute})
	if res.Code != fabric.Precondition {
		n.claim = uint32(res.Number)
	}
	return res.Code
}

func (n *siteNode) lock() fabric.Code {
	return n.do(&Lock{Ino: fabric.RootIno, Lock: fabric.Lock{Kind: fabric.LockNFS, Exclusive: true, Owner: 7, PID: n.claim}}).Code
}

func (n *siteNode) release(what ClientPart) fabric.Code {
	return n.do(&ReleaseClient{n.claim, what}).Code
}

func TestClientMoves(t *testing.T) {
	s := newSlots(t)
	a, b, c, stranger := s.siteNode("west/a"), s.siteNode("west/b"), s.siteNode("west/c"), s.siteNode("east/a")
	want := func(what string, got, want fabric.Code) {
		t.Helper()
		if problems := Check(&s.v); got != want || len(problems) > 0 {
			t.Fatalf("%s: %v, want %v; %v", what, got, want, problems)
		}
	}
	orphan := &ReclaimOrphan{a.do(fileBy(fabric.Root(), "", 0o644)).Attr.Ino}
	want("the first claim", a.claimAt(10), fabric.OK)
	want("its lock", a.lock(), fabric.OK)
	want("the second claim waits", b.claimAt(20), fabric.Locked)
	s.goldenRecords(t, "clients-v1.golden", keyClient, keyClaim, keyLocks, keyLocked, keyHold, keyHeld)
	want("the same name at another spoke", stranger.claimAt(99), fabric.OK)
	want("its lock", stranger.lock(), fabric.Locked)
	want("its orphan", stranger.do(orphan).Code, fabric.Stale)
	want("a late claim", a.claimAt(10), fabric.Precondition)
	want("a late lock", a.lock(), fabric.Locked)
	want("the reclaim", b.lock(), fabric.OK)
	want("the third claim", c.claimAt(30), fabric.Locked)
	want("the second node lets go", b.release(WholeClient), fabric.OK)
	want("the first has not", c.claimAt(30), fabric.Locked)
	s.hub(&ExpireSession{a.from.Session, a.from.Epoch})
	want("the first has expired", c.claimAt(30), fabric.OK)
	want("the orphan", c.do(orphan).Code, fabric.OK)
	want("another holder", stranger.lock(), fabric.Locked)
	s.hub(&Reborn{History: 2})
	want("a lock after a restore", s.siteNode("east/a").lock(), fabric.OK)
	if _, kept := GetAttr(&s.v, orphan.Ino); kept || s.records(keyClient, keyClaim) != "" {
		t.Error("a restore has left something of the client")
	}
}

// Whatever its nodes do, a client that has not let go keeps its lock, and leaves nothing behind in the end.
func TestClientKeepsItsLock(t *testing.T) {
	for seed := range uint64(50) {
		s, r := newSlots(t), rand.New(rand.NewPCG(seed, 0))
		nodes := []*siteNode{s.siteNode("west/a"), s.siteNode("west/b"), s.siteNode("west/c")}
		stranger, home := s.siteNode("east/a"), nodes[0]
		home.claimAt(1)
		home.lock()
		for now := fabric.Time(2); now < 60; now++ {
			n := nodes[r.IntN(len(nodes))]
			switch r.IntN(6) {
			case 0:
				home = n
				n.claimAt(now)
			case 1:
				if n.lock() == fabric.OK {
					if n.release(KeptLocks); n != home {
						t.Fatalf("seed %d: a former node has got the lock", seed)
					}
				}
			case 2:
				n.release(ClaimOnly)
			case 3:
				*n = *s.siteNode(n.name)
			case 4:
				n.from = Origin{Session: n.from.Session, Epoch: s.hub(&Reopen{n.from.Session, n.from.Epoch}).Ops[0].Epoch}
			case 5:
				if n != home {
					n.release(ClientPart(r.IntN(4)))
				}
			}
			if problems := Check(&s.v); stranger.lock() != fabric.Locked || len(problems) > 0 {
				t.Fatalf("seed %d, step %d: the lock is free, or %v", seed, now, problems)
			}
		}
		home.release(ClaimOnly)
		client := slices.Collect(Clients(&s.v))[0]
		s.hub(&ExpireClient{client.ID, client.Arrived})
		if left := s.records(keyClient, keyClaim, keyLocks, keyLocked); left != "" {
			t.Fatalf("seed %d: left behind:\n%s", seed, left)
		}
	}
}
