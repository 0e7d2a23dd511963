package main

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

func TestWhereTheSpaceGoes(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	atHub := func(line string) string { return strings.Join(strings.Fields(sh.run(line+" --socket hub")), " ") }
	atHub("namespace create runs")
	atHub("snapshot schedule runs --never")
	atHub("mkdir runs:/team/a")
	atHub("mkdir runs:/idle")
	checkpoint := make([]byte, 1<<20)
	for i := range byte(5) {
		rand.NewChaCha8([32]byte{i}).Read(checkpoint)
		sh.write("checkpoint", "%s", checkpoint)
		if atHub("cp checkpoint runs:/team/a/last"); i == 0 {
			atHub("snapshot create runs first")
		}
	}
	atHub("cp checkpoint runs:/copy")
	atHub("set-access runs:/copy --owner 7:7 --mode 644")
	atHub("set-access runs:/team/a/last --owner 8:8 --mode 644")
	for line, want := range map[string]string{
		"du runs":            "BYTES FILES DIRECTORY 1.0 MiB 1 /team 0 B 0 /idle 2.0 MiB 2 /",
		"du runs:/team":      "BYTES FILES DIRECTORY 1.0 MiB 1 /team/a 1.0 MiB 1 /team",
		"du runs --by-owner": "BYTES FILES UID 1.0 MiB 1 7 1.0 MiB 1 8 2.0 MiB 2 all",
	} {
		if got := atHub(line); got != want {
			t.Errorf("%s: %s", line, got)
		}
	}
	harness.Eventually(t, "the status divides the bucket", func() error {
		atHub("gc --dry-run runs")
		if out := atHub("status"); !strings.Contains(out, "runs 1.0 MiB 1.0 MiB 0 B 0 B 3.0 MiB 20") {
			return fmt.Errorf("status: %s", out)
		}
		return nil
	})
	var status fullStatus
	must(t, json.Unmarshal([]byte(atHub("status --json")), &status))
	for _, s := range status.Fabric.Space {
		if wait := s.FreedBy.Sub(s.Measured); s.Namespace == "runs" && (wait < 47*time.Hour || wait > 73*time.Hour) {
			t.Errorf("%+v", s)
		}
	}

	atHub("portal create frozen --namespace runs --snapshot first")
	atHub("portal create mine --namespace runs --path /team/a")
	atHub("quota set runs:/team/a --files 10")
	atHub("quota set runs:/idle --files 10")
	out, err := sh.command("snapshot remove runs first --socket hub").CombinedOutput()
	if err != nil || !strings.Contains(string(out), "no longer work: \"frozen\"\n") {
		t.Errorf("%s: %v", out, err)
	}
	sh.fails("rm runs:/team --socket hub", "pass -r")
	sh.fails("rm -r runs:/ --socket hub", "the root of a portal")
	sh.fails("rm -r runs:/team/a/.. --socket hub", "refusing")
	sh.fails("rm -r runs:/tea --socket hub", "remove runs:/tea")
	out, err = sh.command("rm -r runs:/team --socket hub").CombinedOutput()
	for _, want := range []string{`these portals no longer work: "mine"`, `these quotas were removed too: "/team/a"`} {
		if err != nil || !strings.Contains(string(out), want+"\n") {
			t.Errorf("%s: %v", out, err)
		}
	}
	if left := atHub("ls runs:/"); left != "idle copy" {
		t.Errorf("left: %s", left)
	}
}
