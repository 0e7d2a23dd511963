package csi

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"testing"

	"github.com/kubernetes-csi/csi-test/v5/pkg/sanity"
)

// sanityVariable makes the test binary run csi-sanity in that directory, against the endpoints in its last two arguments.
// The suite needs a process of its own, because Ginkgo runs only once in each.
const sanityVariable = "SPOKEFS_CSI_SANITY"

// sanitySpecs is how many of the suite's cases apply to the driver's capabilities.
const sanitySpecs = 62

type exitCode int

func (c *exitCode) Fail() { *c = 1 }

func runSanity(dir string) int {
	cfg := sanity.NewTestConfig()
	cfg.ControllerAddress, cfg.Address = os.Args[1], os.Args[2]
	cfg.TargetPath, cfg.StagingPath = filepath.Join(dir, "target"), filepath.Join(dir, "staging")
	cfg.TestVolumeParameters = map[string]string{"namespace": namespace}
	cfg.IdempotentCount = 3
	var code exitCode
	sanity.Test(&code, cfg)
	return int(code)
}

func TestSanity(t *testing.T) {
	c := open(t)
	self, err := os.Executable()
	check(t, err)
	dir, err := os.MkdirTemp(c.Dir, "sanity")
	check(t, err)
	cmd := exec.CommandContext(t.Context(), self, c.controller.Endpoint, c.a.plugin.Endpoint)
	cmd.Env = append(os.Environ(), sanityVariable+"="+dir, "GINKGO_NO_COLOR=true")
	out, err := cmd.CombinedOutput()
	summary := regexp.MustCompile(`(\d+) Passed.*`).FindSubmatch(out)
	if err != nil || summary == nil {
		t.Fatalf("csi-sanity: %v\n%s", err, out)
	}
	t.Logf("%s", summary[0])
	if passed, _ := strconv.Atoi(string(summary[1])); passed < sanitySpecs {
		t.Errorf("%d cases ran, want %d: has the driver lost a capability?", passed, sanitySpecs)
	}
}
