package kube

import (
	"errors"
	"os/exec"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/chart"
	"github.com/spokefs/spokefs/e2e/harness"
)

// buildLastRelease returns the source tree of the last release, with its program as "spokefs".
func buildLastRelease(t *testing.T) string {
	tree := t.TempDir()
	cmd := exec.Command("bash", "-euo", "pipefail", "-c", `
		commit=$(tail -1 e2e/operating/upgrade/releases.txt | cut -d ' ' -f 2)
		git archive "$commit" | tar -x -C "$0"
		CGO_ENABLED=0 go -C "$0" build -buildvcs=false -o spokefs ./cmd/spokefs`, tree)
	cmd.Dir = "../.."
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build the last release: %v: %s", err, out)
	}
	return tree
}

func TestUpgradeFromTheLastRelease(t *testing.T) {
	harness.OnlyByTarget(t, "e2e-kube", "it runs Kubernetes")
	old := buildLastRelease(t) // before the cluster takes the CPU
	c := startCluster(t, false)
	c.loadSpokefs(old+"/spokefs", "released")
	c.step("the API server accepts every set of values", c.dryRun)
	values := func(more string) []string {
		return []string{"-f", "testdata/values.yaml", "--set", "spoke.kind=StatefulSet,spoke.replicas=2," + more}
	}
	readAt := func(pod string) {
		if got := c.await("a read", strings.Fields("kubectl -n storage exec "+pod+" -c spoke -- spokefs cat main:/note")...); got != note {
			c.t.Errorf("%s reads %q", pod, got)
		}
	}
	c.step("install the last release", func() {
		c.addDisks()
		c.addSecrets("storage")
		install := []string{"helm", "install", "fs", old + "/deploy/helm/spokefs", "-n", "storage", "--wait", "--timeout", patience.String()}
		c.run(append(install, values("images.spokefs.tag=released")...)...)
		c.awaitHub()
		c.spokefs("cp /etc/group main:/note")
		readAt("fs-spoke-0")
	})
	c.step("an old pod restarts while the new config file has an error", func() {
		upgrade := []string{"helm", "upgrade", "fs", chart.Dir, "-n", "storage"}
		c.run(append(upgrade, values("upgradeCheckSeconds=0,spoke.config.spoke.memroy=1GiB")...)...)
		c.await("the new pod's failure", "sh", "-c", "kubectl -n storage logs fs-spoke-1 -c spoke | grep memroy")
		c.kill(c.get("-n storage pod fs-spoke-0"), "spoke")
		readAt("fs-spoke-0")
	})
	c.step("the corrected upgrade replaces all pods", func() {
		c.run(append([]string{"helm", "upgrade", "fs", chart.Dir, "-n", "storage"}, values("hub.replicas=3")...)...)
		c.awaitImage("first")
		c.awaitHub()
		c.spokefs("hub raise")
		readAt("fs-spoke-0")
	})
	c.step("grow the hub's disks", func() {
		grow := []string{"--reuse-values", "--set", "hub.storage.size=2Gi"}
		_, err := c.try(nil, append([]string{"helm", "upgrade", "fs", chart.Dir, "-n", "storage"}, grow...)...)
		if err == nil || !strings.Contains(err.Error(), "--cascade=orphan") {
			c.t.Fatalf("a new size for the same StatefulSet: %v", err)
		}
		c.kubectl("-n storage delete statefulset fs-hub --cascade=orphan") // the test's volumes cannot be expanded
		c.helm("upgrade", "fs", "storage", grow...)
		c.awaitHub()
		readAt("fs-spoke-1")
	})
}

// awaitImage waits until all hub and spoke pods run the image with a tag.
func (c *cluster) awaitImage(tag string) {
	c.eventually("the new image", func() error {
		for _, pod := range append(c.pods("hub"), c.pods("spoke")...) {
			if pod.Get("spec.containers").List()[0].Get("image").String() != "localhost/spokefs:"+tag {
				return errors.New(pod.ID() + " has another")
			}
		}
		return nil
	})
	c.kubectl("-n storage rollout status statefulset --timeout=" + patience.String())
}
