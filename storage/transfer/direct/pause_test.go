package direct

import (
	"testing"
	"time"
)

func TestAStalledBucketCostsLittleOfTheTime(t *testing.T) {
	var p pause
	var waited time.Duration
	now := time.Unix(0, 0)
	for end := now.Add(5 * time.Minute); now.Before(end); now = now.Add(time.Second) {
		if began := now; p.allows(now) {
			now, waited = now.Add(stallLimit), waited+stallLimit
			p.fail(began, now, true)
		}
	}
	if waited != stallLimit {
		t.Errorf("transfers have waited for %v in five minutes", waited)
	}
}
