package packages

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// TestRelease uses the files that 'make dist-all' has built, outside the checkout.
func TestRelease(t *testing.T) {
	testenv.Long(t)
	harness.OnlyByTarget(t, "e2e-dist", "it needs a whole release")
	harness.Root(t)
	dist, err := filepath.Abs(repo + "/dist")
	if err != nil {
		t.Fatal(err)
	}
	version := os.Getenv("VERSION")
	listed := run(t, dist, nil, "sha256sum", "--check", "SHA256SUMS")
	wheelVersion := strings.Replace(version, "-rc.", "rc", 1)
	wheel := "spokefs-" + wheelVersion + "-py3-none-any.whl"
	chart := "spokefs-" + version + ".tgz"
	for _, name := range []string{wheel, chart} {
		if !strings.Contains(listed, name+": OK") {
			t.Errorf("no %s among\n%s", name, listed)
		}
	}

	for _, arch := range []string{"amd64", "arm64"} {
		name := "spokefs-" + version + "-linux-" + arch
		manifest := run(t, dist, nil, "tar", "-xOf", name+"-image.tar", "manifest.json")
		if !strings.Contains(manifest, version+"-"+arch) {
			t.Errorf("the manifest of the image for %s is %s", arch, manifest)
		}
	}

	objects := run(t, dist, nil, os.Getenv("SPOKEFS_HELM"), "template", "fs", chart,
		"--set=images.spokefs.registry=own.test,hub.bucket.name=packs")
	if !strings.Contains(objects, `"own.test/spokefs:`+version+`"`) || strings.Contains(objects, "spokefs:dev") {
		t.Errorf("the chart does not name the image of version %s", version)
	}

	home := t.TempDir()
	run(t, home, nil, "tar", "--strip-components=1", "-xf", dist+"/spokefs-"+version+"-linux-"+runtime.GOARCH+".tar.gz")
	if got := run(t, home, nil, "bin/spokefs", "--version"); got != "spokefs v"+version {
		t.Errorf("the version is %q", got)
	}
	run(t, home, nil, "python3", "-m", "pip", "install", "--no-index", "--target=site", filepath.Join(dist, wheel))
	t.Log(run(t, ".", nil, "unshare", "--mount", "--pid", "--net", "--fork", "--kill-child", "--mount-proc",
		"bash", "testdata/wheel-job.sh", home))
}
