package cache

import (
	"math/rand/v2"
	"testing"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	sharedCapacity = 8 << 20
	sharedBlob     = 16 << 10
	sharedBlobs    = sharedCapacity / sharedBlob
)

func openShared(t *testing.T) (p *Pool, quiet, greedy *Store) {
	if testing.Short() {
		t.Skip("fills the cache several times, on one goroutine")
	}
	p = openPool(t, Config{Capacity: sharedCapacity}, Disk{Dir: disk.NewMem()})
	return p, openStore(t, p, "quiet", Deps{}), openStore(t, p, "greedy", Deps{})
}

func twoTenants(quiet, greedy int) []Tenant {
	return []Tenant{{"a", quiet, []string{"quiet"}}, {"b", greedy, []string{"greedy"}}}
}

// flood does all that a namespace can do to stay in the cache: it reads each new blob again, and gives it a score.
func flood(t *testing.T, s *Store, from, blobs int) {
	for i := from; i < from+blobs; i++ {
		refs := add(s, i, i+1, sharedBlob)
		readAll(t, s, refs)
		readAll(t, s, refs)
		s.Keep(refs, 3)
	}
}

func TestATenantKeepsItsShareOfTheCache(t *testing.T) {
	for _, c := range []struct {
		name     string
		tenants  []Tenant
		share    float64
		from, to float64 // the part of its share that the quiet tenant keeps
	}{
		{"equal weights", twoTenants(100, 100), 0.5, 0.95, 1.02},
		{"a quarter", twoTenants(100, 300), 0.25, 0.95, 1.02},
		{"no tenants", nil, 0.5, 0, 0.05},
	} {
		t.Run(c.name, func(t *testing.T) {
			p, quiet, greedy := openShared(t)
			own := add(quiet, 0, sharedBlobs*9/10, sharedBlob)
			p.SetTenants("hub", c.tenants) // after its blobs came, as after a restart
			if resident(quiet, own) != len(own) {
				t.Error("a tenant cannot use the share of an idle one")
			}
			flood(t, greedy, 1000, 2*sharedBlobs)
			if kept := float64(resident(quiet, own)) / (c.share * sharedBlobs); kept < c.from || kept > c.to {
				t.Errorf("the quiet tenant keeps %.2f of its share", kept)
			}
			if st := p.Stats(); st.Bytes > sharedCapacity || st.Bytes < sharedCapacity*97/100 {
				t.Errorf("the pool has %d bytes", st.Bytes)
			}
		})
	}
}

func TestATenantTakesItsShareBack(t *testing.T) {
	p, quiet, greedy := openShared(t)
	p.SetTenants("hub", twoTenants(100, 100))
	flood(t, greedy, 1000, sharedBlobs)
	if st := quiet.Stats(); st.Limit != sharedCapacity/2 || st.Guaranteed != sharedCapacity/2 || st.Kept != 0 {
		t.Errorf("beside a greedy tenant: %+v", st)
	}
	if st := greedy.Stats(); st.Limit != sharedCapacity || st.Guaranteed != sharedCapacity/2 {
		t.Errorf("beside an idle tenant: %+v", st)
	}
	if own := add(quiet, 0, sharedBlobs*47/100, sharedBlob); resident(quiet, own) != len(own) {
		t.Errorf("%d of %d blobs were cached", resident(quiet, own), len(own))
	}
}

func TestPinsDoNotTakeAnotherTenantsShare(t *testing.T) {
	p, quiet, greedy := openShared(t)
	p.SetTenants("hub", twoTenants(100, 100))
	own := add(quiet, 0, sharedBlobs*45/100, sharedBlob)
	for i := 1000; i < 1000+sharedBlobs; i++ {
		ref, _ := fake(i, sharedBlob)
		greedy.Pin([]storage.Ref{ref})
		add(greedy, i, i+1, sharedBlob)
	}
	if resident(quiet, own) != len(own) {
		t.Errorf("%d of %d blobs are left", resident(quiet, own), len(own))
	}
}

func TestTenantsChangeWhileTheCacheIsInUse(t *testing.T) {
	p, quiet, greedy := openShared(t)
	random, stores := rand.New(rand.NewPCG(1, 2)), []*Store{quiet, greedy}
	for i := range 200 {
		p.SetTenants("hub", [][]Tenant{nil, twoTenants(1, 9), twoTenants(5, 1), twoTenants(1, 1)[:1]}[random.IntN(4)])
		s := stores[random.IntN(2)]
		refs := add(s, 10*i, 10*i+10, sharedBlob)
		if resident(s, refs[9:]) != 1 {
			t.Fatalf("step %d: a new blob found no room", i)
		}
		s.Keep(refs[:2], uint32(random.IntN(4)))
		s.Release(refs[2:4])
	}
	p.SetTenants("hub", nil)
	if p.shrinkTo(0); p.Stats().Blobs != 0 || p.claimsLocked()[0].Bytes != 0 {
		t.Errorf("the emptied pool has %+v and %+v", p.Stats(), p.claims)
	}
}
