package recovery

import (
	"maps"
	"slices"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/fabric/spoke/internal/env"
	"github.com/spokefs/spokefs/fabric/spoke/internal/meta"
	"github.com/spokefs/spokefs/fabric/spoke/internal/remote"
)

// witnessesPerCall is well below what the hub answers at once.
const witnessesPerCall = 256

// StopJobs stops the jobs whose changes the hub has taken back while the node had no session: through an accepted loss, or
// because it was restored. It ends the doubt.
func (rv *Recoverer) StopJobs(d *meta.Doubt, restored bool) {
	defer d.End()
	for who, file := range d.Promised {
		var marked bool
		answered := rv.askUntilAnswered(func(ss *remote.Session) (err error) {
			marked, err = rv.Hub.HasMarkerIn(ss, file.Ino)
			return err
		})
		if answered && !marked {
			d.LoseUndoLog(who)
		}
	}
	if restored {
		rv.stopJobsBeyondRestore(d)
	}
}

func (rv *Recoverer) stopJobsBeyondRestore(d *meta.Doubt) {
	for witnesses := range slices.Chunk(slices.Collect(maps.Keys(d.Witnesses)), witnessesPerCall) {
		var inos []fabric.Ino
		for _, w := range witnesses {
			inos = append(inos, w.Ino)
		}
		var atHub []namespace.Inode
		rv.askUntilAnswered(func(ss *remote.Session) (err error) {
			atHub, err = ss.Hub.Peek(ss.Ctx, inos)
			return err
		})
		for i, w := range witnesses {
			survived := i < len(atHub) && w.IsIn(&atHub[i].Attr, d.LastHeard)
			if !survived {
				d.LoseWitness(w)
			}
		}
	}
}

// askUntilAnswered repeats a question through outages and sessions, and reports false if the spoke closes first. Unlike other
// questions, it does not wait for deferred ops, which wait for the answer.
func (rv *Recoverer) askUntilAnswered(ask func(*remote.Session) error) bool {
	for pause := time.Duration(0); ; {
		ss, err := rv.Hub.AwaitSession(rv.Ctx)
		if err != nil {
			return false
		}
		if err := ask(ss); err == nil {
			return true
		}
		if !env.Backoff(rv.Ctx, &pause) {
			return false
		}
	}
}
