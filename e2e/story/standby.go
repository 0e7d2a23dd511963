package story

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// LoseHub plays another story: the hub's whole region is lost during training, and a standby beside the job takes over. It
// fails the test unless the job resumes on the same mount from its last shipped checkpoint, and ends with the same weights
// as on a local disk.
func LoseHub(t *testing.T, p Plan) {
	s := &story{T: t, Plan: p}
	s.openRegions()
	store := s.west.OpenMinIO(t)
	standby, err := s.world.AddStandby(t.Context(), s.west.Region, store, store.Endpoint)
	s.must(err)
	s.importShards("--migrate", "--wait") // the source is lost with the region
	s.writeShards()
	steps := s.FirstSteps + max(s.LastSteps, 2*s.CheckpointEvery)
	onDisk := s.trainOnDisk(steps)

	lost := s.trainUntilHubIsLost(standby)
	began := time.Now()
	var out []byte
	err = s.west.Do(func() error {
		out, err = s.world.Spokefs("hub", "promote", standby.ConfigFile(), "--yes")
		return err
	})
	if err != nil || !strings.Contains(string(out), "does not answer") {
		t.Fatalf("promote: %v: %s", err, out)
	}
	harness.Eventually(t, "the mount works again", func() error { return writeDurably(s.west.mount+"/again", nil) })
	t.Logf("the mount works %v after the command began, which said:\n%s", time.Since(began).Round(time.Second), out)

	resumed := s.train(s.west, s.west.mount, steps, nil)
	if resumed.From < s.FirstSteps || resumed.weights[resumed.From] != lost.weights[resumed.From] {
		t.Errorf("the job resumed at step %d with other weights, or before the shipped step %d", resumed.From, s.FirstSteps)
	}
	if got, want := resumed.weights[steps], onDisk.weights[steps]; got != want {
		t.Errorf("the last weights are %s, but %s on a local disk", got, want)
	}
	if out, err := s.world.Spokefs("fsck", "--socket", standby.Socket()); err != nil || string(out) != "clean\n" {
		t.Errorf("fsck: %v: %s", err, out)
	}
}

// trainUntilHubIsLost trains until a checkpoint is known to be shipped. The region is lost just after the next one is saved.
func (s *story) trainUntilHubIsLost(standby *harness.Node) *Result {
	s.train(s.west, s.west.mount, s.FirstSteps, nil)
	saved := time.Now()
	harness.Eventually(s, "the standby has the checkpoint", func() error {
		status, err := standby.Admin.Status(s.Context())
		if err == nil && (status.Standby.Incomplete || status.Time.Add(-status.Standby.Lag).Before(saved)) {
			err = fmt.Errorf("it has %+v", status.Standby)
		}
		return err
	})
	return s.train(s.west, s.west.mount, endless, func(j *job, e event) {
		if e.Event != "saved" || j.killed {
			return
		}
		s.wan.Cut(s.home, s.west.Region)
		s.wan.Cut(s.home, s.east.Region)
		for _, n := range s.world.Hubs() {
			n.Kill()
		}
		j.kill()
	})
}
