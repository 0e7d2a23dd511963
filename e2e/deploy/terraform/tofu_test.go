package terraform

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

const source = "../../../deploy/terraform"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// module is an initialized copy of a module. Its commands run in a namespace that has no network.
type module struct {
	t    *testing.T
	dir  string
	host *harness.Host
}

func openModule(t *testing.T, name string) module {
	harness.OnlyByTarget(t, "terraform", "it needs a download of 1.4 GB")
	provider := os.Getenv("SPOKEFS_AWS_PROVIDER")
	if os.Getenv("SPOKEFS_TOFU") == "" || provider == "" {
		harness.Lacking(t, errors.New("SPOKEFS_TOFU or SPOKEFS_AWS_PROVIDER is not set; 'make terraform' installs them"))
	}
	host, err := harness.NewHost("127.0.0.1")
	if err != nil {
		harness.Lacking(t, err)
	}
	t.Cleanup(host.Close)
	m := module{t, t.TempDir(), host}
	must(t, os.CopyFS(m.dir, os.DirFS(filepath.Join(source, name))))

	// OpenTofu looks for the provider under its own registry's name, and follows a link only as the last element.
	plugins := t.TempDir()
	version := filepath.Join(plugins, "registry.opentofu.org/hashicorp/aws", filepath.Base(filepath.Dir(provider)))
	must(t, errors.Join(os.MkdirAll(version, 0o755), os.Symlink(provider, filepath.Join(version, filepath.Base(provider)))))
	m.run("init", "-input=false", "-plugin-dir="+plugins)
	return m
}

func (m module) try(args ...string) ([]byte, error) {
	var out, problem bytes.Buffer
	cmd := exec.CommandContext(m.t.Context(), os.Getenv("SPOKEFS_TOFU"), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = m.dir, &out, &problem
	cmd.Env = []string{"PATH=/usr/bin:/bin", "HOME=" + m.dir, "TF_CLI_ARGS=-no-color", "CHECKPOINT_DISABLE=1", "AWS_EC2_METADATA_DISABLED=true"}
	if err := m.host.Do(cmd.Run); err != nil {
		return out.Bytes(), fmt.Errorf("tofu %s: %w\n%s", args[0], err, &problem)
	}
	return out.Bytes(), nil
}

func (m module) run(args ...string) []byte {
	m.t.Helper()
	out, err := m.try(args...)
	if err != nil {
		m.t.Fatalf("%v%s", err, out)
	}
	return out
}

// message is a line of 'tofu test -json -verbose'.
type message struct {
	Type string `json:"type"`
	Text string `json:"@message"`
	Plan struct {
		Changes []struct {
			Address, Mode, Type string
			Change              struct{ After map[string]json.RawMessage }
		} `json:"resource_changes"`
	} `json:"test_plan"`
	Diagnostic struct{ Detail string }
	Summary    struct{ Passed int } `json:"test_summary"`
}

func TestModules(t *testing.T) {
	for _, name := range []string{"persistent", "compute"} {
		t.Run(name, func(t *testing.T) {
			m := openModule(t, name)
			m.run("fmt", "-check", "-recursive", "-diff")
			m.run("validate")
			out, err := m.try("test", "-json", "-verbose")
			passed, tagged := 0, 0
			for line := range bytes.Lines(out) {
				var msg message
				must(t, json.Unmarshal(line, &msg))
				if msg.Type == "test_run" || msg.Type == "diagnostic" {
					t.Log(strings.TrimSpace(msg.Text + "\n" + msg.Diagnostic.Detail))
				}
				passed += msg.Summary.Passed
				tagged += checkResources(t, name, &msg)
			}
			if err != nil || passed == 0 || tagged == 0 {
				t.Errorf("%d runs passed, and %d tags were checked: %v", passed, tagged, err)
			}
		})
	}
}

// checkResources checks that each resource of a plan that can have tags has the deployment's, and that the compute
// phase owns nothing that must outlive it. It returns the number of sets of tags.
func checkResources(t *testing.T, phase string, msg *message) (tagged int) {
	for _, r := range msg.Plan.Changes {
		if r.Mode != "managed" {
			continue
		}
		for _, lasting := range []string{"aws_s3_bucket", "aws_kms_", "aws_iam_"} {
			if phase == "compute" && strings.HasPrefix(r.Type, lasting) {
				t.Errorf("destroying the compute phase would destroy %s", r.Address)
			}
		}
		for _, field := range []string{"tags", "volume_tags"} {
			if raw, ok := r.Change.After[field]; ok {
				var tags map[string]string
				if json.Unmarshal(raw, &tags); tags["spokefs:deployment"] != "trial" || tags["team"] != "ml" {
					t.Errorf("%s has the %s %s", r.Address, field, raw)
				}
				tagged++
			}
		}
	}
	return tagged
}
