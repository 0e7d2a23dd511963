package state4

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"testing"
	"time"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/fabric"
)

const lease = time.Minute

var channel = Channel{Request: 1000, Reply: 1000, CachedReply: 8, Operations: 4, Slots: 2}

func newTable() *Table {
	return New(Limits{Lease: lease, Clients: 4, Sessions: 2, States: 24, Channel: channel}, 7)
}

func machine(n int) Identity {
	return Identity{Addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(n)}), Owner: "localhost"}
}

func fileOf(n int) File {
	return File{Ino: fabric.Ino(n), Handle: fabric.Handle{byte(n)}}
}

func connect(tb *Table, id Identity) (*Session, error) {
	got, err := tb.Exchange(id, false, 0)
	if err != nil {
		return nil, err
	}
	var name SessionID
	copy(name[:], fmt.Sprint(uint32(got.ID), " ", got.Sequence))
	return tb.CreateSession(SessionRequest{Addr: id.Addr, Client: got.ID, Sequence: got.Sequence, Fore: channel, Back: channel}, name)
}

func ok[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func errOf[T any](_ T, err error) error { return err }

func want(t *testing.T, err error, st v4.Nfsstat4) {
	t.Helper()
	if got, _ := err.(Status); got != Status(st) {
		t.Errorf("got %v, want %v", err, Status(st))
	}
}

func TestSlots(t *testing.T) {
	tb := newTable()
	s := ok(connect(tb, machine(1)))
	begin := func(slot, sequence uint32) (Begun, error) {
		return tb.Begin(Request{RequestID: RequestID{s.ID, sequence, slot}})
	}
	want(t, errOf(begin(2, 1)), v4.NFS4ERR_BADSLOT)
	want(t, errOf(begin(0, 0)), v4.NFS4ERR_SEQ_MISORDERED)
	ok(begin(0, 1))
	want(t, errOf(begin(0, 1)), v4.NFS4ERR_DELAY)
	tb.Advance(10 * lease) // the request waits for the hub
	tb.Finish(s, 0, []byte("reply"))
	tb.Advance(lease)
	if b := ok(begin(0, 1)); !b.Repeated || string(b.Reply) != "reply" {
		t.Errorf("a retransmission gets %+v", b)
	}
	ok(begin(0, 2))
	tb.Finish(s, 0, []byte("too long to keep"))
	if b := ok(begin(0, 2)); !b.Repeated || len(b.Reply) > 0 {
		t.Errorf("a retransmission gets %+v", b)
	}
	tb.Advance(lease + 1)
	want(t, errOf(begin(0, 3)), v4.NFS4ERR_BADSESSION)
}

func TestClientsCannotEndEachOther(t *testing.T) {
	tb := newTable()
	c := ok(connect(tb, machine(1))).Client
	open := ok(tb.Open(c, fileOf(1), "", Share{Access: Read}))
	for n := 2; n < 50; n++ { // with the same host name, and more than the table holds
		other := ok(connect(tb, machine(n))).Client
		want(t, other.Test(open.ID()), v4.NFS4ERR_BAD_STATEID)
		want(t, tb.DestroyClient(other.Addr, c.ID), v4.NFS4ERR_STALE_CLIENTID)
	}
	restarted := machine(1)
	restarted.Verifier++
	if ok(tb.Exchange(restarted, false, 0)); !open.Live() {
		t.Fatal("the open has ended")
	}
	if ok(connect(tb, restarted)); open.Live() {
		t.Error("the open has outlived its client")
	}
}

func TestAMachineOutlastsAChangeOfAddress(t *testing.T) {
	tb := newTable()
	returnAs := func(id Identity, former uint64) *Client { return tb.clients[ok(tb.Exchange(id, false, former)).ID] }
	first := ok(connect(newTable(), machine(1))).Client
	if c := returnAs(machine(2), first.ID); c.Machine != first.Machine || c.Mount() != first.Mount() || c.ID == first.ID {
		t.Errorf("%+v has become %+v", first, c)
	}
	restarted := machine(3)
	restarted.Verifier++
	if returnAs(machine(3), 0).Machine == first.Machine || returnAs(restarted, first.ID).Machine == first.Machine {
		t.Error("another machine with the same host name is taken for the first")
	}
	const ofEarlierRelease = 0x12345678_12345678
	if c := returnAs(machine(4), returnAs(machine(4), ofEarlierRelease).ID); c.Machine.Home != machine(4).Addr {
		t.Errorf("the hub knows the client by its address, and not as %v", c.Machine.Home)
	}
}

func TestLimits(t *testing.T) {
	tb := newTable()
	for n := range 4 {
		c := ok(connect(tb, machine(n))).Client
		for i := range 6 {
			if tb.Delegate(c, fileOf(i)) == nil {
				t.Error("no delegation")
			}
			ok(tb.Open(c, fileOf(i), "", Share{Access: Read}))
		}
		want(t, errOf(tb.Open(c, fileOf(6), "", Share{Access: Read})), v4.NFS4ERR_NOSPC)
	}
	want(t, errOf(connect(tb, machine(4))), v4.NFS4ERR_DELAY)
	ok(connect(tb, machine(0)))
	want(t, errOf(connect(tb, machine(0))), v4.NFS4ERR_NOSPC)
}

func TestVersionsAndShares(t *testing.T) {
	tb := newTable()
	c, f := ok(connect(tb, machine(1))).Client, fileOf(1)
	open := ok(tb.Open(c, f, "a", Share{Read, Write}))
	first := open.ID()
	want(t, tb.CheckUse(open, f.FileID, Write), v4.NFS4ERR_OPENMODE)
	want(t, tb.CheckUse(nil, f.FileID, Write), v4.NFS4ERR_LOCKED)
	ok(tb.Open(c, f, "a", Share{Access: Write}))
	want(t, c.Test(first), v4.NFS4ERR_OLD_STATEID)
	want(t, errOf(c.Find(open.ID(), fileOf(2).Handle, AnyKind)), v4.NFS4ERR_BAD_STATEID)
	want(t, tb.Downgrade(open, Share{Access: Read}), v4.NFS4_OK)
	want(t, tb.CheckUse(nil, f.FileID, Write), v4.NFS4_OK)

	owner := ok(tb.Locked(open, "x", false))
	want(t, tb.Free(c, owner.ID()), v4.NFS4ERR_LOCKS_HELD)
	owner.Unlocked(false)
	want(t, tb.Free(c, owner.ID()), v4.NFS4_OK)
}

func TestOrphansAreForgotten(t *testing.T) {
	var o Orphans
	first, again := Request{Slot: 1}, Request{Slot: 2}
	o.Add(first)
	for _, want := range []Request{first, again} {
		if o.Advance(orphanTime); o.FirstID(again) != want.RequestID {
			t.Errorf("got %v, want %v", o.FirstID(again), want.RequestID)
		}
	}
}

// randomStep changes the table, and returns the state that it has made or changed, if any.
func randomStep(tb *Table, r *rand.Rand, c *Client, old *State) (s *State) {
	f, owner := fileOf(r.IntN(3)), fmt.Sprint(r.IntN(2))
	switch n := r.IntN(20); {
	case n < 8 || old == nil:
		s, _ = tb.Open(c, f, owner, Share{Access(1 + r.IntN(3)), Access(r.IntN(4) * r.IntN(2))})
	case n < 11:
		s = tb.Delegate(c, f)
	case n < 14 && old.Kind == Open:
		s, _ = tb.Locked(old, owner, false)
	case n < 16:
		tb.Remove(old)
	case n == 16:
		tb.Free(old.Client, old.ID())
	case n == 17:
		tb.Revoke(c)
	case n == 18:
		tb.Abandon(c, f.Handle)
	default:
		tb.Advance(lease / 2)
	}
	return s
}

// No two opens ever contradict each other, each state ends exactly once, and nothing is left after the last lease.
func TestRandomHistories(t *testing.T) {
	for seed := range uint64(100) {
		tb, r := newTable(), rand.New(rand.NewPCG(seed, 0))
		var clients [3]*Client
		made, live := []*State{nil}, map[*State]bool{}
		collect := func() {
			for _, s := range tb.TakeEnded().States {
				if !live[s] {
					t.Fatalf("seed %d: %+v ends twice", seed, s)
				}
				delete(live, s)
			}
		}
		for step := range 300 {
			n := r.IntN(len(clients))
			if clients[n] == nil || r.IntN(10) == 0 {
				id := machine(n)
				id.Verifier = uint64(step)
				clients[n] = ok(connect(tb, id)).Client
			}
			if s := randomStep(tb, r, clients[n], made[len(made)-1-r.IntN(min(len(made), 8))]); s != nil {
				made = append(made, s)
				live[s] = true
			}
			collect()
			for a := range live {
				for b := range live {
					if a != b && a.File == b.File && a.Share().Deny&b.Share().Access != 0 {
						t.Fatalf("seed %d: %+v and %+v", seed, a, b)
					}
				}
			}
		}
		tb.Advance(2 * lease)
		collect()
		if n := len(live) + len(tb.files) + len(tb.sessions) + len(tb.confirmed) + len(tb.byMachine) + len(tb.perAddress); n > 0 || tb.usage != (usage{}) {
			t.Fatalf("seed %d: left over: %+v", seed, tb)
		}
	}
}
