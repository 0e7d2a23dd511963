package nfssite

import (
	"bytes"
	"crypto/rand"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/prefetch"
)

// TestAJobKeepsItsPlan moves a job's client in the middle of an epoch, and later kills the node that serves it.
// The nodes share no cache, so each one's hits come from its own copy of the plan. In another mode than frugal, a node could
// fetch the whole directory before the plan reaches it.
func TestAJobKeepsItsPlan(t *testing.T) {
	t.Run("3", func(t *testing.T) { keepPlan(t, version3, "sampler") })
	t.Run("4.2", func(t *testing.T) { keepPlan(t, "vers=4.2", "submit") })
}

func keepPlan(t *testing.T, options, planner string) {
	const files, settling, measured = 600, 60, 100
	s := openSite(t, 3*shortLease, 3, harness.Spec{Config: "prefetch_mode = 'frugal'\n" + withNFS, Wan: "5ms"})
	must(t, s.world.Hub.Admin.MakeDir(t.Context(), "main", "/volume/set"))
	content := make([]byte, 300_000)
	for i := range files {
		rand.Read(content)
		must(t, s.world.Hub.Admin.Write(t.Context(), "main", fmt.Sprint("/volume/set/", i), bytes.NewReader(content)))
	}
	b := s.startBalancer()
	b.use(s.nodes[0])
	m := s.bootWithSource()
	m.Run(fmt.Sprintf(`mount -t nfs -o ro,%s %s:/main/volume /mnt
		mkfifo /tmp/in /tmp/out
		python /tmp/src/e2e/protocols/nfssite/testdata/planned.py /mnt/set %s </tmp/in &>/tmp/out &
		exec 6>/tmp/in 7</tmp/out`, options, b.at.Addr, planner))
	read := func(count int) {
		if said := m.Run(fmt.Sprintf(`echo %d >&6; read -r -u 7; echo "$REPLY"`, count)); said != "done" {
			t.Fatalf("the job says %q", said)
		}
	}
	read(1)
	for i, n := range s.nodes {
		if i == 2 {
			s.nodes[1].Kill()
		}
		b.use(n)
		read(1)
		var before prefetch.Job
		for step := range settling + measured { // one file at a time, because a slow job has few files fetched ahead
			if job := s.awaitPlannedJob(n); step == settling {
				before = job
			}
			read(1)
		}
		after := s.awaitPlannedJob(n)
		opens, hits := after.Opens-before.Opens, after.Hits-before.Hits
		t.Logf("node %d: %d hits in %d opens; %s, with %+v", i, hits, opens, after.Pattern, after.Models)
		followed := slices.ContainsFunc(after.Models, func(m prefetch.ModelReport) bool {
			return m.Name == "plan" && m.Used >= measured*int64(len(content))*9/10
		})
		if opens < measured*9/10 || hits < opens*9/10 || !followed {
			t.Errorf("node %d does not follow the plan", i)
		}
	}
}

// Nodes pass the calls of version 4 to the client's own node, and those of version 3 they do not.
func TestPlansOverConnectionsToSeveralNodes(t *testing.T) {
	s := openSite(t, 3*shortLease, 3, harness.Spec{Config: withPeers + withNFS})
	must(t, s.world.Hub.Admin.Write(t.Context(), "main", "/a", strings.NewReader("1")))
	b := s.startBalancer()
	m := s.bootWithSource()
	for options, want := range map[string]string{"vers=4.2": "files=9000", version3: "talks to several nodes"} {
		out := m.Run(fmt.Sprintf(`mount -t nfs -o ro,nconnect=3,%s %s:/main /mnt
			python -c 'import spokefs; print(spokefs.submit("job", ["/mnt/a"] * 9000))'
			umount /mnt`, options, b.at.Addr))
		if !strings.Contains(out, want) {
			t.Errorf("%s: want %q in:\n%s", options, want, out)
		}
	}
}

// bootWithSource returns a machine that has this checkout at /tmp/src, and a command python with its package.
func (s *site) bootWithSource() *harness.Machine {
	source, err := filepath.Abs("../../..")
	must(s.t, err)
	m := s.lan.Machine(s.t)
	must(s.t, m.Boot())
	m.Run(fmt.Sprintf(`python() { PYTHONPATH=/tmp/src/deploy/python /usr/bin/python3 -B "$@"; }
		mkdir /tmp/src && busybox mount -t hostfs -o ro,%q none /tmp/src`, source))
	return m
}

// awaitPlannedJob returns the node's report of the job, once it has a plan and nothing is being fetched.
func (s *site) awaitPlannedJob(n *harness.Node) (job prefetch.Job) {
	harness.Eventually(s.t, "the node has the plan", func() error {
		reports, err := n.Admin.Jobs(s.t.Context())
		if err != nil {
			return err
		}
		i := slices.IndexFunc(reports[0].Jobs, func(j prefetch.Job) bool { return slices.Contains(j.Plans, "job") })
		if i < 0 || reports[0].Pending > 0 {
			return fmt.Errorf("it reports %+v", reports[0])
		}
		job = reports[0].Jobs[i]
		return nil
	})
	return job
}
