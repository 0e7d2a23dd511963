package spoke_test

import (
	"errors"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/local"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke"
)

var staff = namespace.Limits{UIDs: namespace.IDs{{First: 1000, Last: 1999}}, GIDs: namespace.IDs{{First: 100, Last: 100}}}

// limit sets the limits of spoke a at the hub, and tells these nodes.
func limit(t *testing.T, h *local.Hub, l namespace.Limits, nodes ...*local.Spoke) {
	t.Helper()
	if err := h.Engine().SetLimits(t.Context(), &namespace.SetLimits{Spoke: "a", Limits: l}); err != nil {
		t.Fatal(err)
	}
	for _, n := range nodes {
		n.Limit(l, false)
	}
}

// What the hub would refuse does not become a step, or a write in the journal.
func TestLimitsRefuseEarly(t *testing.T) {
	twoSites(t, fabric.Policy{}, func(t *testing.T, h *local.Hub, a, b *farSite) {
		limit(t, h, staff, a.Spoke)
		root := a.fs()
		a.who.UID, a.who.GID, a.who.Groups = 1000, 100, []uint32{27}
		dir := a.mkdir("d")
		f, err := a.fs().Open(t.Context(), a.add("d/f", "x"), fabric.OpenWrite)
		a.must(err)
		defer f.Close(t.Context())
		if _, _, err := root.Make(t.Context(), dir, "g", fabric.NodeSpec{Type: fabric.TypeFile}); !errors.Is(err, fabric.Denied) {
			t.Errorf("root makes a file: %v", err)
		}
		lock := fabric.Lock{Owner: 1}
		a.must(a.fs().Lock(t.Context(), f.Ino(), lock))
		a.Limit(staff, true)
		a.must(a.fs().Unlock(t.Context(), f.Ino(), lock))
		if _, _, err := f.Append(t.Context(), []byte("y")); !errors.Is(err, fabric.ReadOnly) {
			t.Errorf("a write to an open file: %v", err)
		}
		b.sees(".", "{d:{f:x}}")
	})
}

// What was acknowledged before the limits were narrowed is parked.
func TestNarrowedLimitsLoseNothing(t *testing.T) {
	eachReturn(t, durable, func(t *testing.T, h *local.Hub, a, b *farSite, back func()) {
		a.mkdir("d")
		a.sync(a.add("d/old", "1"))
		a.must(a.FlushAll(t.Context()))
		a.Sever()
		a.add("d/old", "2")
		a.add("d/new", "3")
		limit(t, h, staff)
		time.Sleep(expiry)
		back()
		b.sees("d", "{old:1}")
		b.sees(namespace.ParkName, "{12 3}")
	})
}

// The nodes of a spoke share its bytes; the write meets the limit, and not the fsync.
func TestLimitOfBytes(t *testing.T) {
	h := local.NewHub(t)
	l := namespace.Limits{Bytes: 2 << 20}
	limit(t, h, l)
	var at []site
	for _, name := range []string{"a/1", "a/2", "b/1"} {
		s := h.Beside(name, spoke.Config{})
		if name != "b/1" {
			s.Limit(l, false)
		}
		at = append(at, site{s.Portal("main").As(fabric.Root()), t})
	}
	fill := func(i int, name string, most int) int {
		at[i].put(name, "")
		return fillUp(t, at[i], name, most)
	}
	if x, y := fill(0, "x", 600_000), fill(1, "y", 3<<20); x < 600_000 || y < 1<<20 || x+y > 2<<20 {
		t.Errorf("%d and %d bytes went in", x, y)
	}
	if n := fill(2, "other", 3<<20); n < 3<<20 {
		t.Errorf("another spoke got %d bytes in", n)
	}
	y := at[1].must("y").Ino
	_, err := at[1].SetAttr(t.Context(), y, fabric.SetAttr{Set: fabric.SetSize})
	if err = errors.Join(err, at[1].Sync(t.Context(), y)); err != nil {
		t.Fatal(err)
	}
	if n := fill(1, "z", 1<<20); n < 1<<20 {
		t.Errorf("%d bytes came back", n)
	}
}
