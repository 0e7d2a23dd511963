package vfs

import (
	"context"
	"log/slog"
	"net/netip"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

func TestStatusComplete(t *testing.T) {
	for i := range fabric.Codes {
		c := fabric.Code(i)
		s, ok := statusOf(c)
		if ok == (c == fabric.Canceled) {
			t.Errorf("%v: mapped %v", c, ok)
		}
		if (s == 0) != (c == fabric.OK) {
			t.Errorf("%v: status %d", c, s)
		}
	}
}

func TestAdmits(t *testing.T) {
	net10 := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8")}
	for _, c := range []struct {
		policy fabric.Policy
		from   string
		want   bool
	}{
		{fabric.Policy{}, "127.0.0.1", true},
		{fabric.Policy{}, "::1", true},
		{fabric.Policy{}, "10.1.2.3", false},
		{fabric.Policy{Clients: net10}, "10.1.2.3", true},
		{fabric.Policy{Clients: net10}, "127.0.0.1", false},
		{fabric.Policy{Clients: net10, Protocols: []string{"s3"}}, "10.1.2.3", false},
		{fabric.Policy{Protocols: []string{"s3", "nfs"}}, "127.0.0.1", true},
	} {
		if got := Admits(&c.policy, netip.MustParseAddr(c.from)); got != c.want {
			t.Errorf("%+v from %s: %v", c.policy, c.from, got)
		}
	}
}

type groupFunc func(context.Context, uint32) ([]uint32, error)

func (f groupFunc) GroupsOf(ctx context.Context, uid uint32) ([]uint32, error) { return f(ctx, uid) }

func TestFailedGroupLookupsAreRepeated(t *testing.T) {
	results := []error{context.DeadlineExceeded, nil}
	c := newGroupCache(groupFunc(func(context.Context, uint32) ([]uint32, error) {
		err := results[0]
		results = results[1:]
		return []uint32{7}, err
	}), slog.New(slog.DiscardHandler))
	if _, err := c.of(t.Context(), 1); fabric.CodeOf(err) != fabric.Unavailable {
		t.Errorf("a failed lookup: %v", err)
	}
	for range 2 { // the second comes from the cache
		if groups, err := c.of(t.Context(), 1); err != nil || len(groups) != 1 {
			t.Errorf("%v, %v", groups, err)
		}
	}
}

// A client that has been moved repeats its call while the first copy still opens the file. JUKEBOX would pause it for 5 s.
func TestACallDoesNotFailWithAnothersConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := NewFiles(1, time.Minute)
		first, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		go files.get(first, FileKey{}, func() (fabric.File, error) {
			<-first.Done()
			return nil, fabric.Canceled
		})
		synctest.Wait()
		if _, fresh, err := files.get(t.Context(), FileKey{}, func() (fabric.File, error) { return nil, nil }); err != nil || !fresh {
			t.Errorf("the second call: opened the file %v, error %v", fresh, err)
		}
	})
}
