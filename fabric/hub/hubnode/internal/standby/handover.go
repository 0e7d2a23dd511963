package standby

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
)

// How long the operator's command waits for a hub that should hand over.
const (
	askEvery       = 5 * time.Second
	obstructedTime = 30 * time.Second // while it says that it cannot
	silentTime     = 2 * time.Minute  // while it does not answer, which allows for a restart
	handoverTime   = 15 * time.Minute // in all
)

// askHub reports whether the hub runs, and what keeps it from handing over.
func askHub(ctx context.Context, b storage.Bucket) (alive bool, obstacle string, err error) {
	if alive, err = hubbucket.AskForHub(ctx, b); alive {
		obstacle, err = hubbucket.ReadObstacle(ctx, b)
	}
	return alive, obstacle, err
}

// watchHandover returns why the operator should no longer wait for the hub, or nil once ctx has ended.
func watchHandover(ctx context.Context, next replica.Promotion, now func() time.Time) error {
	const advice = "; --force takes over without the hub"
	began := now()
	well := began
	for retry.Sleep(ctx, askEvery) {
		if claimed, _ := next.Has(ctx, replica.Claimed); claimed {
			continue // the hub has done its part
		}
		switch alive, obstacle, _ := askHub(ctx, next.Bucket); {
		case obstacle != "" && now().Sub(well) > obstructedTime:
			return errors.New("the hub cannot hand over: " + obstacle + advice)
		case !alive && now().Sub(well) > silentTime:
			return errors.New("the hub no longer answers" + advice)
		case now().Sub(began) > handoverTime:
			return fmt.Errorf("the hub has not handed over in %v%s", handoverTime, advice)
		case alive && obstacle == "":
			well = now()
		}
	}
	return nil
}
