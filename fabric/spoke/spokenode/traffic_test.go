package spokenode

import (
	"testing"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestTheCacheGetsCreditOnlyAfterItHasMadeUpForPrefetch(t *testing.T) {
	var f admin.Flow
	for _, step := range []struct{ read, fetched, saved, surplus int64 }{
		{10, 100, 0, 90},   // prefetch is ahead
		{100, 100, 0, 0},   // and was right
		{150, 100, 50, 0},  // half is read again
		{150, 180, 50, 80}, // prefetch is wrong
		{300, 180, 120, 0}, // more is read again
	} {
		f = advance(f, measured{logical: step.read, raw: step.fetched, stored: step.fetched})
		if f.SavedByCache != step.saved || f.Surplus != step.surplus {
			t.Errorf("after %+v: %+v", step, f)
		}
	}
}
