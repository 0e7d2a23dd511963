package upgrade

import (
	"encoding/json"
	"errors"
	"io/fs"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/storage/disk"
)

// TrialTime is how long all nodes must have run the new release before the hub raises itself.
var TrialTime = 24 * time.Hour

// trialFile, in the data directory, keeps a trial across restarts (docs/internals/formats/raise.md).
const trialFile = "raise"

// trial is how long a hub node has seen all nodes support a cluster version. Time in which it did not run does not count, so
// neither a stop nor a wrong clock can shorten the operator's day.
type trial struct {
	Version        int           `json:"version"`
	ClusterVersion uint32        `json:"cluster_version"`
	Passed         time.Duration `json:"passed_ns"`
}

func newTrial(clusterVersion uint32) trial { return trial{Version: 1, ClusterVersion: clusterVersion} }

// after returns the trial after a look at the nodes. An old node begins it again, and any other obstacle pauses it.
func (t trial) after(sinceLastLook time.Duration, obstacle error) trial {
	switch {
	case errors.Is(obstacle, fabric.Unsupported):
		t.Passed = 0
	case obstacle == nil:
		t.Passed += min(sinceLastLook, 2*LookEvery) // the machine may have been suspended
	}
	return t
}

func (t trial) left() time.Duration { return max(0, TrialTime-t.Passed) }

// loadTrial returns a new trial unless the file has one for that cluster version. That only delays the raise.
func loadTrial(dir disk.Dir, clusterVersion uint32) trial {
	var t trial
	text, err := disk.ReadFile(dir, trialFile)
	if err != nil || json.Unmarshal(text, &t) != nil || t.Version != 1 || t.ClusterVersion != clusterVersion {
		return newTrial(clusterVersion)
	}
	return t
}

// save removes the file of a trial that has not begun, which works on a full disk too.
func (t trial) save(dir disk.Dir) error {
	if t.Passed == 0 {
		if err := dir.Remove(trialFile); !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	text, _ := json.Marshal(t) // numbers cannot fail
	return disk.WriteFile(dir, trialFile, append(text, '\n'))
}
