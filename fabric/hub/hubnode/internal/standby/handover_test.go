package standby

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/mem"
)

func TestTheOperatorDoesNotWaitForEver(t *testing.T) {
	for _, c := range []struct {
		answers  bool
		obstacle error
		want     string
		within   time.Duration
	}{
		{true, errors.New("no bucket"), "cannot hand over: no bucket", time.Minute},
		{false, nil, "no longer answers", 3 * time.Minute},
		{true, nil, "has not handed over", 16 * time.Minute},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, b, began := t.Context(), &mem.Bucket{}, time.Now()
			go func() {
				for c.answers && retry.Sleep(ctx, 2*time.Second) {
					if claims, _ := hubbucket.ReadClaims(ctx, b); claims.Asked() {
						hubbucket.Answer(ctx, b, c.obstacle)
					}
				}
			}()
			p := &Promotion{replica: replica.Replica{Stored: b, Plain: b}, now: time.Now}
			if err := p.Run(ctx, true); !strings.Contains(fmt.Sprint(err), c.want) || time.Since(began) > c.within {
				t.Errorf("got %v after %v, want %q", err, time.Since(began), c.want)
			}
			if asked, _ := p.replica.Next().Has(ctx, replica.Handover); asked {
				t.Error("the request was not taken back")
			}
		})
	}
}
