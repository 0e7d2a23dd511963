package slurm

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

func TestPathsOfAComment(t *testing.T) {
	var many []string
	for i := range maxPaths + 1 {
		many = append(many, fmt.Sprint("/", i))
	}
	for _, c := range []struct {
		comment string
		asks    bool
		want    string // the paths, or the error
	}{
		{"", false, "[]"},
		{"try spokefs, notspokefs=/a", false, "[]"},
		{"spokefs=", true, "[]"},
		{"spokefs=/a,/b,,/a", true, `["/a" "/b"]`},
		{"team=x;spokefs=/a;y=1 spokefs=link/../b", true, `["/a" "/project/link/../b"]`},
		{`spokefs="/a b,c;d" spokefs=/e`, true, `["/a b,c;d" "/e"]`},
		{"spokefs=-rf,/$(id)/*", true, `["/project/-rf" "/$(id)/*"]`},
		{`spokefs="/a b`, true, `the closing quote is missing in spokefs="/a`},
		{"spokefs=" + strings.Join(many, ","), true, "the comment names 17 paths, and a job may name 16"},
		{"spokefs=/" + strings.Repeat("a", maxComment), true, "the comment has 4105 bytes, and at most 4096 are read"},
	} {
		j := Job{WorkDir: "/project", Comment: c.comment}
		paths, err := j.paths()
		got := fmt.Sprintf("%q", paths)
		if err != nil {
			got = err.Error()
		}
		if got != c.want || j.asks() != c.asks {
			t.Errorf("%.50q: got %s and asks = %v, want %s", c.comment, got, j.asks(), c.want)
		}
	}
}

func TestAMissingIDIsNotRoot(t *testing.T) {
	for _, missing := range []string{"SLURM_JOB_ID", "SLURM_JOB_UID", "SLURM_JOB_GID", "SLURMD_NODENAME"} {
		_, err := JobFromEnv(func(name string) string {
			if name == missing {
				return ""
			}
			return "5"
		})
		if err == nil || !strings.Contains(err.Error(), missing) {
			t.Errorf("without %s: %v", missing, err)
		}
	}
}

func TestSubtreeAt(t *testing.T) {
	table := `1 0 0:1 / /mnt/data rw - fuse.spokefs spokefs:main rw
2 0 0:2 / / rw - ext4 /dev/a rw
3 0 0:3 / /mnt/data/local rw - tmpfs tmpfs rw
4 0 0:4 /my\040sets /volume rw - fuse.spokefs spokefs:claim rw
`
	for name, want := range map[string]admin.Subtree{
		"/mnt/data":         {Portal: "main", Path: "/"},
		"/mnt/data/a/b":     {Portal: "main", Path: "/a/b"},
		"/volume/a":         {Portal: "claim", Path: "/my sets/a"},
		"/mnt/data2":        {},
		"/mnt/data/local/a": {},
		"/mnt":              {},
	} {
		if got, err := subtreeAt(table, name); got != want || (err != nil) != (want.Portal == "") {
			t.Errorf("%s: got %v, %v; want %v", name, got, err, want)
		}
	}
}

func TestGoldenRecordAndItsReport(t *testing.T) {
	golden, err := os.ReadFile("testdata/record-v1.json")
	h := Hooks{StateDir: t.TempDir()}
	if err != nil || os.WriteFile(h.recordFile(1), golden, 0o600) != nil {
		t.Fatal("cannot copy the golden file", err)
	}
	r, err := h.load(1)
	if err != nil || h.save(2, r) != nil {
		t.Fatal("cannot load and save the record", err)
	}
	if saved, err := os.ReadFile(h.recordFile(2)); !bytes.Equal(saved, golden) {
		t.Errorf("saved %s, %v", saved, err)
	}

	pins := []admin.WarmJob{{ID: 7, Files: 3, Bytes: 3 << 20, OverBudget: 2}}
	after := &counts{Started: r.Before.Started, Read: 5 << 20, Hits: 13, Misses: 6, Waited: 1500 * time.Millisecond}
	want := `spokefs: job 1 on gpu1
"/mnt/data/train": pinned 3 files, 3.0 MiB; 2 more did not fit the budget; the job started before they were all cached
"/etc": not pinned: it is not on a FUSE mount of spokefs
the start of the job was delayed by 2m0s
read 4.0 MiB, hit ratio 0.750, waited 500ms for the hub
these figures include other jobs that ran on this node at the same time`
	if got := strings.Join(report(Job{ID: 1, Node: "gpu1"}, r, pins, after), "\n"); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
	after.Started = after.Started.Add(time.Hour)
	if got := usage(r.Before, after); !strings.Contains(got[0], "restarted") || !strings.HasPrefix(got[1], "read 5.0 MiB, hit ratio 0.684") {
		t.Errorf("after a restart: %q", got)
	}
}

func TestReportsCannotActOnATerminal(t *testing.T) {
	const text = "a\x1b[2J\nb\u009b\u202e\xff"
	r := record{Problem: text, Paths: []pathRecord{{Path: text, Problem: text}, {Path: text, WarmJob: 1}}}
	for _, line := range report(Job{Node: text}, r, []admin.WarmJob{{ID: 1, Error: text}}, nil) {
		if strings.ContainsFunc(line, func(r rune) bool { return r < ' ' || r > '~' }) {
			t.Errorf("%q", line)
		}
	}
}

// stuckSpoke has warm-ups that never end.
type stuckSpoke struct {
	Spoke
	jobs     []admin.WarmJob
	canceled []int
}

func (s *stuckSpoke) WarmJobs(context.Context) ([]admin.WarmJob, error) { return s.jobs, nil }

func (s *stuckSpoke) CancelWarm(_ context.Context, id int) (admin.WarmJob, error) {
	s.canceled = append(s.canceled, id)
	return admin.WarmJob{}, nil
}

func TestAJobStartsWhileItsDataIsFetched(t *testing.T) {
	spoke := &stuckSpoke{jobs: []admin.WarmJob{{ID: 1, State: admin.WarmFetching}}}
	pins := []pathRecord{{WarmJob: 1}, {Problem: "no"}}
	Hooks{Spoke: spoke}.await(t.Context(), pins, time.Millisecond)
	if want := []pathRecord{{WarmJob: 1, Late: true}, {Problem: "no"}}; !slices.Equal(pins, want) || spoke.canceled != nil {
		t.Errorf("got %v, and canceled %v", pins, spoke.canceled)
	}
}

func TestAnEpilogReleasesOnlyJobsThatHaveEnded(t *testing.T) {
	spoke := &stuckSpoke{jobs: []admin.WarmJob{{ID: 9, Pin: true}}}
	for i, name := range []string{"slurm:1", "slurm:11", "slurm:2", "2", "slurm:x"} {
		spoke.jobs = append(spoke.jobs, admin.WarmJob{ID: i, Holder: &admin.Holder{Name: name}})
	}
	h := Hooks{Spoke: spoke, StateDir: t.TempDir()}
	if h.save(11, record{}) != nil || os.WriteFile(h.recordFile(1), []byte("{"), 0o600) != nil {
		t.Fatal("cannot write the records")
	}
	if _, err := h.Epilog(t.Context(), Job{ID: 1}); err == nil || !slices.Equal(spoke.canceled, []int{0, 2}) {
		t.Errorf("canceled %v; the damaged record gave %v", spoke.canceled, err)
	}
}

func (*stuckSpoke) PublishWrites(ctx context.Context, _ string) error {
	<-ctx.Done()
	return ctx.Err()
}

func TestAnEpilogReportsWritesThatAreNotPublished(t *testing.T) {
	h := Hooks{Spoke: &stuckSpoke{}, StateDir: t.TempDir(), Publish: time.Millisecond}
	if _, err := h.Epilog(t.Context(), Job{ID: 1}); err == nil || !strings.Contains(err.Error(), "keep this node") {
		t.Error(err)
	}
}

func TestAProgramThatHangsIsLeftBehind(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	if _, err := run(ctx, nil, "", "sleep", "600"); err == nil || err.Error() != "sleep did not end in time" {
		t.Error(err)
	}
}
