package terraform

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
)

// systemd runs a unit's ExecStop when its ExecStart ends, and not again at the shutdown.
func TestASpokesUnitLastsUntilItsDrain(t *testing.T) {
	dir := t.TempDir()
	script, err := os.ReadFile(source + "/compute/user-data/spokefs-aws.sh")
	must(t, err)
	for name, text := range map[string]string{
		"script":       strings.NewReplacer("/etc/spokefs", dir, "/var/lib/spokefs", dir, "/usr/local/bin", dir).Replace(string(script)),
		"aws.settings": "role=spoke region=none balanced=true",
		"spoke.set-up": "",
	} {
		must(t, os.WriteFile(dir+"/"+name, []byte(text), 0o644))
	}
	must(t, os.Symlink("/bin/echo", dir+"/spokefs"))
	start := exec.CommandContext(t.Context(), "bash", dir+"/script", "start")
	must(t, start.Start())
	t.Cleanup(func() { start.Wait() })
	harness.Eventually(t, "the unit waits", func() error {
		if stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", start.Process.Pid)); !strings.Contains(string(stat), "(sleep) S") {
			return fmt.Errorf("its process is %s (%v)", stat, err)
		}
		return nil
	})
	if out, err := exec.Command("bash", dir+"/script", "stop").CombinedOutput(); err != nil || string(out) != "spoke drain\n" {
		t.Errorf("the shutdown runs %q: %v", out, err)
	}
}
