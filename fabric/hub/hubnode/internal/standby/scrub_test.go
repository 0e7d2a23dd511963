package standby

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

// docs/operate/sizing.md advises this budget for a petabyte. The standby has half a minute for it.
func TestTheScrubKeepsUpWithALargeBudget(t *testing.T) {
	const budget, fullPack, packTime = 22 << 30, 16 << 20, 240 * time.Millisecond
	synctest.Test(t, func(t *testing.T) {
		s := scrubber{}
		for i := range budget / fullPack {
			s.queue = append(s.queue, fmt.Sprint(i))
		}
		find := func(key string) namespace.Pack {
			return namespace.Pack{Key: key, Size: fullPack, State: namespace.PackWhole}
		}
		isIntact := func(p namespace.Pack) (bool, error) {
			time.Sleep(packTime)
			if p.Key == "9" {
				return false, storage.ErrUnavailable
			}
			return p.Key != "7", nil
		}
		began := time.Now()
		var err error
		for len(s.queue) > 1 {
			packs, _ := s.takePacks(scrubWindow(budget), find)
			err = errors.Join(err, s.verify(packs, isIntact))
		}
		if took := time.Since(began); took > 30*time.Second {
			t.Errorf("a minute's budget took %v", took)
		}
		if !errors.Is(err, storage.ErrUnavailable) || !slices.Equal(s.queue, []string{"9"}) || !slices.Equal(s.bad, []string{"7"}) {
			t.Errorf("queue %v, bad packs %v: %v", s.queue, s.bad, err)
		}
	})
}
