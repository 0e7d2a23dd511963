package nfssite

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// training is the example's FSDP job, with one rank, on a machine that has mounted the site.
type training struct {
	t       *testing.T
	machine *harness.Machine
}

// trainingEvent is a line of the job's output.
type trainingEvent struct {
	Event, Weights string
	Step           int
}

// TestTrainingWhileNodesAreReplaced replaces the job's node twice during a checkpoint: once as planned, and once after its death.
func TestTrainingWhileNodesAreReplaced(t *testing.T) {
	harness.OnlyByTarget(t, "e2e-regions", "it needs a newer PyTorch than Debian has")
	python := os.Getenv("SPOKEFS_TORCH_PYTHON")
	if python == "" {
		harness.Lacking(t, errors.New("SPOKEFS_TORCH_PYTHON is not set; 'make e2e-regions' installs PyTorch"))
	}
	example, err := filepath.Abs("../../../deploy/examples/fsdp")
	must(t, err)
	s := openSite(t, 3*shortLease, 3, harness.Spec{Config: withPeers + withNFS, Wan: "60ms,1gbit"})
	b := s.startBalancer()
	job := training{t, s.lan.Machine(t)}
	job.machine.Memory = "2G"
	must(t, job.machine.Boot())
	// The guest has its own /tmp and /var, so it may not find the checkout at its path.
	job.machine.Run(fmt.Sprintf("mkdir /tmp/example && busybox mount -t hostfs -o ro,%q none /tmp/example", example))
	job.machine.Run(fmt.Sprintf("python=%q; mount -t nfs -o nconnect=4 %s:/main /mnt", python, b.at.Addr))
	job.machine.Run("mkdir /mnt/data && for i in {1..24}; do head -c 256K /dev/urandom >/mnt/data/$i.bin; done")

	job.start()
	for i, remove := range []func(*site, *harness.Node){drainAndStop, kill} {
		s.addNode()
		s.awaitHealth()
		b.use(s.nodes...)
		job.await("saving", checkpointEvery*(2*i+1))
		old := s.nodeOf("4.2")
		remove(s, old)
		s.nodes = s.without(old)
		b.use(s.nodes...)
	}
	last := job.await("saving", trainingSteps)
	job.machine.Run("wait $job && echo 3 >/proc/sys/vm/drop_caches")
	job.start()
	if resumed := job.await("start", trainingSteps); resumed.Weights != last.Weights {
		t.Errorf("the job has saved the weights %s, and resumes with %s", last.Weights, resumed.Weights)
	}
	s.run(s.world.Hub, "fsck main")
}

const (
	checkpointEvery = 4
	trainingSteps   = 6 * checkpointEvery
)

func (j training) start() {
	j.machine.Run(fmt.Sprintf(`export RANK=0 WORLD_SIZE=1 MASTER_ADDR=127.0.0.1 MASTER_PORT=7000 GLOO_SOCKET_IFNAME=lo OMP_NUM_THREADS=1
		rm -f /tmp/out && mkfifo /tmp/out
		"$python" -B /tmp/example/train.py --data /mnt/data --checkpoints /mnt/saved \
			--steps %d --checkpoint-every %d >/tmp/out 2>/tmp/errors &
		job=$!
		exec 7</tmp/out`, trainingSteps, checkpointEvery))
}

// await reads the job's output as far as an event.
func (j training) await(event string, step int) (e trainingEvent) {
	j.t.Helper()
	for e.Event != event || e.Step != step {
		line := j.machine.Run(`read -r -u 7 && echo "$REPLY" || ! cat /tmp/errors`)
		j.t.Log(line)
		must(j.t, json.Unmarshal([]byte(line), &e))
	}
	return e
}
