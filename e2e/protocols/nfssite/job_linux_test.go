package nfssite

import (
	_ "embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

//go:embed testdata/job.py
var jobScript string

const version3 = "vers=3,proto=tcp,port=2049,mountport=2049,nolock"

// job is testdata/job.py on a Linux machine.
type job struct {
	*site
	machine *harness.Machine
	longest map[string]float64 // of each worker's steps, in seconds
}

type progress struct {
	Steps   int
	Longest float64
	Error   string
}

// startJob mounts an address under each name, with its options, and starts the workers.
func (s *site) startJob(address string, mounts map[string]string, workers string) *job {
	j := &job{site: s, machine: s.lan.Machine(s.t), longest: map[string]float64{}}
	must(s.t, j.machine.Boot())
	s.t.Cleanup(func() {
		if s.t.Failed() {
			s.t.Log(j.machine.Try("cat /tmp/job.log /proc/net/arp; grep :0801 /proc/net/tcp; grep xprt /proc/self/mountstats; dmesg | tail"))
		}
	})
	for name, options := range mounts {
		j.machine.Run(fmt.Sprintf("mkdir /tmp/%[1]s && mount -t nfs -o %s %s:/main /tmp/%[1]s", name, options, address))
		j.machine.Run(fmt.Sprintf("mkdir -p /tmp/%s/{data,out}", name))
	}
	must(s.t, s.world.Hub.Admin.Write(s.t.Context(), "main", "/data/sample", strings.NewReader("sample")))
	j.machine.Run("cat >/tmp/job.py <<'END'\n" + jobScript + "END\n/usr/bin/python3 -S /tmp/job.py " + workers + " >/tmp/job.log 2>&1 &")
	j.awaitProgress()
	return j
}

// ask returns the progress of each worker, and fails the test if one has had an error.
func (j *job) ask(request string) (report map[string]progress) {
	var c net.Conn
	harness.Eventually(j.t, "the job answers", func() error {
		return j.lan.Switch.Do(func() (err error) { c, err = net.Dial("tcp4", j.machine.Addr+":7000"); return err })
	})
	defer c.Close()
	c.SetDeadline(time.Now().Add(2 * time.Minute))
	fmt.Fprint(c, request)
	must(j.t, json.NewDecoder(c).Decode(&report))
	for name, p := range report {
		j.longest[name] = max(j.longest[name], p.Longest)
		if p.Error != "" {
			j.t.Fatalf("%s: %q", name, p.Error)
		}
	}
	return report
}

// awaitProgress waits until each worker has begun and finished a step. It leaves out git, whose steps span several events.
func (j *job) awaitProgress() {
	before := j.ask("tell")
	pace := time.Tick(250 * time.Millisecond) // the machine is slow
	harness.Eventually(j.t, "all workers go on", func() (behind error) {
		<-pace
		for name, p := range j.ask("tell") {
			if p.Steps < before[name].Steps+2 && !strings.HasPrefix(name, "git") {
				behind = errors.Join(behind, fmt.Errorf("%s is at step %d", name, p.Steps))
			}
		}
		return behind
	})
}

func (j *job) logLongest(event string) {
	line := event + ": the longest steps, in seconds:"
	for _, name := range slices.Sorted(maps.Keys(j.longest)) {
		line += fmt.Sprintf(" %s=%.1f", name, j.longest[name])
	}
	j.t.Log(line)
	clear(j.longest)
}

// finish stops the workers, and compares what they have done with what the hub has.
func (j *job) finish() {
	counted := 0
	for name, p := range j.ask("stop") {
		kind, mount, _ := strings.Cut(name, ":")
		path := "out/" + kind + "-" + mount
		switch kind {
		case "writer", "holder":
			var lines strings.Builder
			for i := range p.Steps {
				fmt.Fprintln(&lines, i)
			}
			j.expect(name, j.contentAtHub(path), lines.String())
		case "saver":
			j.expect(name, j.contentAtHub(path), strings.Repeat(fmt.Sprintf("%8d", p.Steps-1), 5<<15))
		case "counter":
			counted += p.Steps
		case "git":
			check := fmt.Sprintf("cd /tmp/%s/%s && git fsck --no-progress && git rev-list --count HEAD", mount, path)
			j.expect(name, j.machine.Run(check), fmt.Sprint(p.Steps))
		}
		if kind == "holder" {
			j.want("a second holder", j.tryLock(j.nodes[0], path), errDenied)
		}
	}
	j.expect("the counter", j.contentAtHub("out/counter"), fmt.Sprint(counted))
	j.run(j.world.Hub, "fsck main")
}

func (j *job) expect(what, got, want string) {
	if got != want {
		j.t.Errorf("%s has %d bytes, %.2000q, and not %d, %.2000q", what, len(got), got, len(want), want)
	}
}
