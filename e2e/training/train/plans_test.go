package train

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/spoke/hints/plan"
	"github.com/spokefs/spokefs/fabric/system"
)

// site is a hub and a spoke whose portal "main" is mounted at dir. The spoke also has a read-only
// portal "readonly" of the same files.
type site struct {
	*testing.T
	world *harness.World
	spoke *harness.Node
	dir   string
}

func newSite(t *testing.T) *site {
	t.Helper()
	needFUSE(t)
	s := &site{T: t, world: harness.Open(t, harness.Spec{})}
	s.must(s.world.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: "readonly", Namespace: "main", Path: "/", ReadOnly: true}))
	var err error
	s.spoke, err = s.world.Join(t.Context(), "far", harness.Spec{NFS: true, Wan: "2ms"})
	s.must(err)
	s.dir = filepath.Join(s.world.Dir, "mnt")
	s.must(s.spoke.Mount(t.Context(), s.dir))
	return s
}

func (s *site) run(name string, test func(*site)) {
	s.Run(name, func(t *testing.T) { test(&site{t, s.world, s.spoke, s.dir}) })
}

func (s *site) must(err error) {
	s.Helper()
	if err != nil {
		s.Fatal(err)
	}
}

// put writes a file at the hub.
func (s *site) put(name, content string) {
	s.Helper()
	s.must(s.world.Hub.Admin.MakeDir(s.Context(), "main", filepath.Dir("/"+name)))
	s.must(s.world.Hub.Admin.Write(s.Context(), "main", name, strings.NewReader(content)))
}

func (s *site) wantText(text string, wants ...string) {
	s.Helper()
	for _, want := range wants {
		if !strings.Contains(text, want) {
			s.Errorf("want %q in:\n%s", want, text)
		}
	}
}

// longPlan names d/a and d/b so often that it needs several FUSE and NFS writes.
var longPlan = `{"root":"d","files":[` + strings.Repeat(`"a",                    "b",`, 100_000) + `"none"]}`

const longPlanResult = `"files":200000,"bytes":300000,"skipped":1,"examples":["\"none\": no such file"]`

func TestPlans(t *testing.T) {
	s := newSite(t)
	s.put("d/a", "1")
	s.put("d/b", "22")
	s.run("API", plansByAPI)
	s.run("FUSE", plansByFUSE)
	s.run("another user", plansOfAnotherUser)
	s.run("NFS", plansByNFS)
	s.run("kernel NFS", plansByKernelNFS)
	if files, err := s.world.Hub.Admin.List(t.Context(), "main", "/"); err != nil || len(files) != 1 {
		t.Errorf("the hub has %v, %v; want only d", files, err)
	}

	s.put(".spokefs/mine", "real")
	if text, err := os.ReadFile(filepath.Join(s.dir, ".spokefs/mine")); string(text) != "real" || !s.spoke.Logged("has a real .spokefs") {
		t.Errorf("a real .spokefs must be shown and logged: %q, %v", text, err)
	}
}

func TestPlannedSetIsNamedAfterTheFolderAboveItsFiles(t *testing.T) {
	s := newSite(t)
	s.put("train/list", "")
	s.put("train/cat/a", "1")
	s.put("train/dog/b", "22")
	_, err := s.spoke.Admin.SubmitPlan(t.Context(), strings.NewReader(`{"job":"j","portal":"main","files":["train/cat/a","train/dog/b"]}`))
	s.must(err)
	reports, err := s.spoke.Admin.Jobs(t.Context())
	s.must(err)
	if got := reports[0].Jobs[0].Path; got != "/train" {
		t.Errorf("the data set is named %q", got)
	}
}

func plansByAPI(s *site) {
	result, err := s.spoke.Admin.SubmitPlan(s.Context(), strings.NewReader(`{"job":"j","portal":"main","root":"/d","sampler":{"n":2,"seed":1}}`))
	if err != nil || result.Files != 2 || result.Bytes != 3 {
		s.Errorf("got %+v, %v", result, err)
	}
	for doc, want := range map[string]fabric.Code{
		`{"job":"j","root":"d","files":["a"]}`:   fabric.Invalid, // this node has two portals
		`{"job":"j","portal":"x","files":["a"]}`: fabric.NotExist,
		`{"job":"j","portal":"main"`:             fabric.Invalid,
		strings.Repeat(" ", plan.MaxBytes+1):     fabric.TooBig,
	} {
		if _, err := s.spoke.Admin.SubmitPlan(s.Context(), strings.NewReader(doc)); fabric.CodeOf(err) != want {
			s.Errorf("%.50s: got %v, want %v", doc, err, want)
		}
	}
}

func plansByFUSE(s *site) {
	readOnly := filepath.Join(s.world.Dir, "readonly")
	s.must(s.spoke.Admin.Mount(s.Context(), admin.Mount{Portal: "readonly", Dir: readOnly}))
	for _, dir := range []string{s.dir, readOnly} {
		for _, c := range []struct {
			doc    string
			err    error
			result string
		}{
			{longPlan, nil, longPlanResult},
			{`{"root":"d","files":["a"`, syscall.EINVAL, "incomplete"},
			{`{"root":"nowhere","files":["a"]}`, syscall.ENOENT, "nowhere"},
			{strings.Repeat(" ", plan.MaxBytes+1), syscall.EFBIG, "exceeds 128 MiB"},
			{`{"root":"d","files":["b"]}`, nil, `"job":"fuse`},
		} {
			if err := os.WriteFile(filepath.Join(dir, ".spokefs/plans/fuse"), []byte(c.doc), 0o644); !errors.Is(err, c.err) {
				s.Errorf("%s: %.50s: got %v, want %v", dir, c.doc, err, c.err)
			}
			text, err := os.ReadFile(filepath.Join(dir, ".spokefs/results/fuse"))
			s.must(err)
			s.wantText(string(text), c.result)
		}
		s.must(os.Remove(filepath.Join(dir, ".spokefs/plans/fuse")))
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
			s.Errorf("%s lists %v, %v; want only d", dir, entries, err)
		}
	}
	if err := os.WriteFile(filepath.Join(readOnly, "d/a"), nil, 0o644); !errors.Is(err, syscall.EROFS) {
		s.Errorf("writing a real file of the read-only portal: %v", err)
	}
}

func plansOfAnotherUser(s *site) {
	harness.Root(s)
	s.put("d/private/x", "secret")
	s.must(os.Chmod(filepath.Join(s.dir, "d/private"), 0o700))
	s.must(os.Chmod(s.world.Dir, 0o711))
	cmd := exec.Command("sh", "-c", `cd "$0/.spokefs" && echo '{"root":"d","files":["a","private/x"]}' >plans/user && cat results/user`, s.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 1234, Gid: 1234}}
	out, err := cmd.CombinedOutput()
	var result admin.PlanResult
	if err := errors.Join(err, json.Unmarshal(out, &result)); err != nil || result.Job != "user@1234" || result.Files != 1 {
		s.Errorf("got %s, %v", out, err)
	}
	s.wantText(string(out), "permission denied")
}

func plansByNFS(s *site) {
	c, err := nfsclient.Dial(s.spoke.Endpoint("nfs"), "/readonly")
	s.must(err)
	defer c.Close()
	var result strings.Builder
	s.must(c.Write("/.spokefs/plans/nfs", strings.NewReader(longPlan)))
	s.must(c.Read("/.spokefs/results/nfs", &result))
	s.wantText(result.String(), longPlanResult)
	s.must(c.Read("/d/a", &result))
	reports, err := s.spoke.Admin.Jobs(s.Context())
	s.must(err)
	s.wantText(fmt.Sprint(reports[0].Jobs[0].Clients), "127.0.0.1")
}

func plansByKernelNFS(s *site) {
	if err := harness.Available(); err != nil {
		harness.Lacking(s, err)
	}
	_, portText, _ := net.SplitHostPort(s.spoke.Endpoint("nfs"))
	port, _ := strconv.Atoi(portText)
	doc := filepath.Join(s.TempDir(), "plan")
	s.must(os.WriteFile(doc, []byte(longPlan), 0o644))
	out, err := harness.KernelNFS{NFS: port, Program: doc}.Run(s.Context(), `set -eu
mkdir /tmp/m
for version in 3,proto=tcp,nolock,mountport=$PORT 4.2; do
echo "== mount"
mount.nfs $SERVER:/readonly /tmp/m -o port=$PORT,vers=$version
cd /tmp/m/.spokefs
echo "inode $(stat -c %i .)"
cp /host/program plans/kernel
cat results/kernel
echo '{"files":7}' >/tmp/plan
cp /tmp/plan plans/kernel 2>&1 || echo refused
cat results/kernel
rm plans/kernel
cd /
umount /tmp/m # or the harness waits minutes for the connection to time out
done
`)
	if err != nil {
		s.Fatal(err, out)
	}
	for _, part := range strings.Split(out, "== mount")[1:] {
		s.wantText(part, "inode 281470681743360", longPlanResult, "Invalid argument", "refused", "cannot unmarshal number")
	}
}

// torchPython returns a Python that has PyTorch.
func torchPython(t *testing.T) string {
	const python = "/usr/bin/python3" // the one that Debian's python3-torch is for
	if err := exec.Command(python, "-c", "import importlib.util as u; assert u.find_spec('torch')").Run(); err != nil {
		harness.Lacking(t, fmt.Errorf("%s has no PyTorch; e2e/tools.sh installs it: %w", python, err))
	}
	return python
}

func TestPythonWrapper(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), torchPython(t), "-B", "-m", "unittest", "-v",
		"tests/test_sampler.py", "tests/test_read.py", "tests/test_ranges.py", "tests/test_install.py", "tests/test_scout.py",
		"tests/test_delivery.py", "tests/test_run.py", "tests/test_volumes.py")
	s := newSite(t)
	other, err := s.world.Join(t.Context(), "other", harness.Spec{Wan: "2ms"})
	s.must(err)
	second := filepath.Join(s.world.Dir, "second")
	s.must(other.Mount(t.Context(), second))
	cmd.Dir, cmd.Env = "../../../deploy/python", append(os.Environ(), "SPOKEFS_TEST_MOUNT="+s.dir, "SPOKEFS_TEST_SECOND_MOUNT="+second)
	if out, err := cmd.CombinedOutput(); err != nil || strings.Contains(string(out), "Ran 0 tests") {
		t.Fatalf("%v\n%s", err, out)
	}
}

func TestBenchTrainSubmitsPlans(t *testing.T) {
	needFUSE(t)
	for _, protocol := range []string{"fuse", "nfs"} {
		report := benchTrain(t, "--order=plan", "--plan-ahead", "--ranks=2", "--rows=on", "--files=48", "--step=1ms", "--protocol="+protocol)
		if e := report.Rows[0].Epochs[1]; e.Bytes != report.Bytes {
			t.Errorf("%s: %+v", protocol, e)
		}
	}
}
