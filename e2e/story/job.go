package story

import (
	"bufio"
	"bytes"
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// event is a line of the job's output.
type event struct {
	// Event is "start", "step", "saving" (a checkpoint begins) or "saved" (it is durable).
	Event string `json:"event"`
	Step  int    `json:"step"` // the number of steps that are done
	// Time is the seconds since the job had built its model, before it touched any file.
	Time    float64 `json:"time"`
	Seconds float64 `json:"seconds,omitempty"` // that a step took, once all ranks had their batches
	Shards  int     `json:"shards,omitempty"`  // that the job found at its start
	Weights string  `json:"weights,omitempty"` // a digest of the model and the optimizer, at "start" and "saving"
}

// job is one run of the training program.
type job struct {
	cmd    *exec.Cmd
	killed bool
}

// kill ends all of the job's processes, because the first is the init of their PID namespace.
func (j *job) kill() {
	j.killed = true
	j.cmd.Process.Kill()
}

// silence is how long a job may print nothing before it is taken to hang, however slow the machine.
const silence = 10 * time.Minute

// train runs the job on the files in dir until it has done that many steps, or observe kills it. After each event
// it writes a byte to the job's input. A job that waits for these meets every fault at the intended step.
func (s *story) train(at *site, dir string, steps int, observe func(*job, event)) *Result {
	args := slices.Concat(s.Command, []string{"--data", filepath.Join(dir, dataDir), "--checkpoints", filepath.Join(dir, checkpointDir),
		"--steps", strconv.Itoa(steps), "--checkpoint-every", strconv.Itoa(s.CheckpointEvery)})
	j := &job{cmd: exec.CommandContext(s.Context(), args[0], args[1:]...)}
	var log bytes.Buffer
	j.cmd.Env, j.cmd.Stderr = append(os.Environ(), s.Env...), &log
	// A job that loses a change stays stopped, so each run has a process group of its own, as a shell or a scheduler gives it.
	j.cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Setpgid: true}
	in, err := j.cmd.StdinPipe()
	s.must(err)
	out, err := j.cmd.StdoutPipe()
	s.must(err)

	r := &Result{weights: map[int]string{}}
	began, bytesBefore := time.Now(), s.wan.Bytes(at.Region)
	s.must(at.Do(j.cmd.Start))
	watchdog := time.AfterFunc(silence, func() { j.cmd.Process.Kill() })
	defer watchdog.Stop()
	for lines := bufio.NewScanner(out); lines.Scan(); watchdog.Reset(silence) {
		var e event
		if err := json.Unmarshal(lines.Bytes(), &e); err != nil {
			s.Fatalf("the job printed %q: %v", lines.Text(), err)
		}
		if e.Event == "start" {
			r.StartUp = time.Since(began) - seconds(e.Time)
			if want := s.Imported + s.Written; e.Shards != want {
				s.Errorf("the job in %s found %d shards of %d", at.Name, e.Shards, want)
			}
		}
		r.add(e)
		if observe != nil {
			observe(j, e)
		}
		in.Write([]byte{'\n'}) // fails once the job has ended
	}
	if err := j.cmd.Wait(); !j.killed && (err != nil || r.lastSaved != steps || r.weights[steps] == "") {
		s.Fatalf("the job in %s saved step %d of %d and ended with %v:\n%s", at.Name, r.lastSaved, steps, err, &log)
	}
	r.WANBytes = s.wan.Bytes(at.Region) - bytesBefore
	s.Logf("%s, %s: steps %d to %d in %v", at.Name, dir, r.From, r.To, time.Since(began).Round(time.Millisecond))
	s.Log(strings.Join(r.delays, "; "))
	return r
}

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
