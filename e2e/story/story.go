// Package story takes one training job through three regions and their faults, and then repeats its steps on a local
// disk. Its own test runs a stand-in for the job; e2e/training/regions runs PyTorch.
package story

import (
	"os"
	"path/filepath"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// Plan sizes the story.
type Plan struct {
	// Command starts the job. It gets the flags of deploy/examples/fsdp/train.py, and must print its events.
	Command []string
	Env     []string

	// The data set has Imported shards from a bucket and Written ones from a writer.
	Imported, Written, ShardBytes int

	// The first run takes FirstSteps steps, and the last one LastSteps. Both are multiples of CheckpointEvery.
	FirstSteps, LastSteps, CheckpointEvery int

	Lease  time.Duration // 0: the hub's default
	CutFor time.Duration
}

// The links between the regions.
const (
	homeToWest = 80 * time.Millisecond
	homeToEast = 150 * time.Millisecond
	westToEast = 20 * time.Millisecond
	linkMbit   = 256
)

// endless is the number of steps of a job that is killed.
const endless = 1 << 30

// site is a region in which the job can run.
type site struct {
	*harness.Region
	spoke *harness.Node
	mount string
}

type story struct {
	*testing.T
	Plan
	wan        *harness.WAN
	store      *harness.MinIO
	world      *harness.World
	home       *harness.Region // has the hub and the buckets
	west, east *site
}

// Run plays the story, and fails the test unless the job ends with the same weights as on a local disk.
func Run(t *testing.T, p Plan) Report {
	s := &story{T: t, Plan: p}
	s.openRegions()
	s.importShards()
	s.writeShards()

	first := s.trainWhileHubNodeDies()
	second := s.trainUntilRegionIsLost()
	last := s.resumeElsewhere(second)
	if out, err := s.world.Spokefs("fsck", "--socket", s.leader().Socket()); err != nil || !cleanBesideDeadNode.Match(out) {
		t.Errorf("fsck: %v: %s", err, out)
	}

	onDisk := s.trainOnDisk(last.To)
	report := Report{Plan: p, Rows: []Row{
		{"hub node killed", first, onDisk},
		{"link cut, region lost", second, onDisk},
		{"resumed in the other region", last, onDisk},
	}}
	for _, row := range report.Rows {
		for step, want := range row.Copied.weights {
			if got, ok := row.Spokefs.weights[step]; ok && got != want {
				t.Errorf("%s: the weights of step %d are %s, but %s on a local disk", row.Name, step, got, want)
			}
		}
	}
	return report
}

// trainOnDisk runs the job without spokefs and without faults.
func (s *story) trainOnDisk(steps int) *Result {
	dir := s.TempDir()
	s.must(os.Mkdir(filepath.Join(dir, dataDir), 0o755))
	for i := range s.Imported + s.Written {
		name, content := s.shard(i)
		s.must(os.WriteFile(filepath.Join(dir, name), content, 0o644))
	}
	return s.train(s.west, dir, steps, nil)
}

func (s *story) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

func (s *story) openRegions() {
	s.wan = harness.OpenWAN(s, "home", "west", "east")
	home, west, east := s.wan.Regions[0], s.wan.Regions[1], s.wan.Regions[2]
	s.wan.Connect(home, west, homeToWest, linkMbit)
	s.wan.Connect(home, east, homeToEast, linkMbit)
	s.wan.Connect(west, east, westToEast, linkMbit)
	s.home, s.store = home, home.OpenMinIO(s)
	s.world = home.OpenHub(s, 3, harness.Spec{Store: s.store, Lease: s.Lease})
	s.west, s.east = s.join(west), s.join(east)
}

func (s *story) join(r *harness.Region) *site {
	spoke, err := r.Join(s.Context(), s.world, harness.Spec{})
	s.must(err)
	mount := filepath.Join(s.world.Dir, r.Name+"-mount")
	s.must(spoke.Mount(s.Context(), mount))
	return &site{Region: r, spoke: spoke, mount: mount}
}

func (s *story) leader() *harness.Node {
	leader, _, err := s.world.Leader(s.Context())
	s.must(err)
	return leader
}

// trainWhileHubNodeDies kills the namespace's leader as the first checkpoint begins. The node stays dead.
func (s *story) trainWhileHubNodeDies() *Result {
	killed := false
	r := s.train(s.west, s.west.mount, s.FirstSteps, func(_ *job, e event) {
		if e.Event == "saving" && !killed {
			s.leader().Kill()
			killed = true
		}
	})
	if !killed || r.From != 0 || r.To != s.FirstSteps {
		s.Fatalf("the first run went from step %d to %d; hub node killed: %v", r.From, r.To, killed)
	}
	return r
}

// trainUntilRegionIsLost cuts the job's link for a while. After the first checkpoint that follows, and as the next
// one begins, the region loses its links, its spoke and the job.
func (s *story) trainUntilRegionIsLost() *Result {
	var healed atomic.Bool
	savedAgain := false
	r := s.train(s.west, s.west.mount, endless, func(j *job, e event) {
		switch {
		case e.Event == "step" && e.Step == s.FirstSteps+s.CheckpointEvery/2:
			s.wan.Cut(s.home, s.west.Region)
			time.AfterFunc(s.CutFor, func() {
				s.wan.Connect(s.home, s.west.Region, homeToWest, linkMbit)
				healed.Store(true)
			})
		case e.Event == "saved" && healed.Load():
			savedAgain = true
		case e.Event == "saving" && savedAgain && !j.killed:
			s.wan.Cut(s.home, s.west.Region)
			j.kill()
			s.west.spoke.Kill()
			s.must(s.west.spoke.Stop()) // removes the dead mount
		}
	})
	if r.From != s.FirstSteps {
		s.Fatalf("the second run began at step %d, but the first ended at %d", r.From, s.FirstSteps)
	}
	return r
}

// resumeElsewhere continues the job in the other region, from the last checkpoint that was saved or a later one.
func (s *story) resumeElsewhere(lost *Result) *Result {
	// The checkpoint that was under way may have been completed, so the job ends after that one in any case.
	r := s.train(s.east, s.east.mount, lost.lastSaved+max(s.LastSteps, 2*s.CheckpointEvery), nil)
	if r.From < lost.lastSaved {
		s.Fatalf("the job resumed at step %d, although the checkpoint of step %d was saved", r.From, lost.lastSaved)
	}
	if got, want := r.weights[r.From], lost.weights[r.From]; got != want {
		s.Fatalf("the job resumed at step %d with the weights %q, but had %q", r.From, got, want)
	}
	return r
}

// cleanBesideDeadNode is what fsck prints if it finds nothing, while one hub node is down.
var cleanBesideDeadNode = regexp.MustCompile(`^spokefs: warning: hub node \S+ was not compared .* down or lags\nclean\n$`)
