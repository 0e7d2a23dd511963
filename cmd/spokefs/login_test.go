package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// typing runs a command with text on its standard input, and returns all that it prints.
func (s shell) typing(input, line string) (string, error) {
	cmd := s.command(line)
	cmd.Stdin = strings.NewReader(input + "\n")
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// Three hub nodes and a spoke run as processes. Everything after the first admin is done from another home directory.
func TestOperatingFromALaptop(t *testing.T) {
	testenv.Long(t)
	sh, provider := newShell(t), harness.StartOIDC(t)
	laptop := shell{t: t, dir: t.TempDir()}
	expect := func(s shell, input, line string, succeeds bool, text string) {
		t.Helper()
		if out, err := s.typing(input, line); (err == nil) != succeeds || !strings.Contains(out, text) {
			t.Fatalf("spokefs %s: want %q, got %v: %s", line, text, err, out)
		}
	}
	var urls []string
	for i := 1; i <= 3; i++ {
		urls = append(urls, sh.addr())
		sh.write(fmt.Sprint(i, ".toml"),
			"[hub]\nname = 'hub-%d'\ndata = '~/hub-%[1]d'\nlisten = %q\ncluster = %q\nbucket.path = '~/bucket'\n"+
				"[hub.api]\nlisten = %q\noidc = {issuer = %q, client_id = 'spokefs'}\n", i, sh.addr(), sh.addr(), urls[i-1], provider.URL)
	}
	first := sh.start("hub 1.toml")
	fingerprint := regexp.MustCompile(`sha256:\w+`).FindString(first.await("ready\n"))
	sh.prints("hub nodes --socket hub-1", "hub-1")
	sh.run("user create root --role admin --socket hub-1")
	token := sh.run("token create laptop --user root --socket hub-1")

	login := "login " + strings.Join(urls, " ")
	expect(laptop, token, login, false, fingerprint)
	expect(laptop, token, login+" --fingerprint sha256:"+strings.Repeat("0", 64), false, "was expected")
	login += " --fingerprint " + fingerprint
	expect(laptop, "wrong", login, false, "the token is unknown")
	expect(laptop, " "+token+"\r", login+" --name root", true, "as root (admin)")
	if st, err := os.Stat(laptop.dir + "/.config/spokefs/contexts.json"); err != nil || st.Mode().Perm() != 0o600 {
		t.Errorf("the contexts file: %v, %v", st, err)
	}
	for _, config := range []string{"2.toml", "3.toml"} {
		sh.start("hub " + config + " --join " + laptop.run("hub token")).await("ready\n")
	}
	harness.Eventually(t, "three nodes are up", func() error {
		if out := laptop.run("hub nodes"); strings.Count(out, " up ") != 3 {
			return fmt.Errorf("%s", out)
		}
		return nil
	})
	laptop.run("namespace create data")
	laptop.run("namespace create other")
	sh.run("spoke join " + laptop.run("spoke token west --namespace data") + " --data spoke")
	sh.write("spoke.toml", "[spoke]\ndata = 'spoke'\n")
	sh.start("spoke run spoke.toml").await("ready\n")
	laptop.write("a", "hello")
	laptop.run("cp a data:/a")
	for i := 1; i <= 3; i++ {
		sh.run(fmt.Sprintf("snapshot create data local-%d --socket hub-%[1]d", i))
	}
	laptop.fails("pin data:/", "at which site? Pass --node with a spoke (west)")
	for _, line := range []string{"evict data:/", "warm list", "jobs", "explain data:/a"} {
		expect(laptop, "", line, true, "the hub's own cache; for a site's, pass --node with a spoke (west)")
	}
	laptop.prints("pin data:/ --node west", "1 file (5 B) cached and pinned")
	expect(sh, "", "warm list --socket spoke", true, "pin")
	expect(laptop, "", "cat data:/a --node west", true, "hello")
	expect(laptop, "", "status --node hub-2", true, "hub-2")

	laptop.run("group create team --role operator:data")
	expect(laptop, "a long enough password", "user create alice --group team --uid 1000 --gids 100,200 --password", true, "")
	laptop.run("user update alice --oidc " + harness.DeviceUser + " --disabled")
	expect(laptop, "", "user list", true, "100,200  yes")
	expect(laptop, "a long enough password", login+" --user alice", false, "disabled")
	laptop.run("user update alice --enabled")
	expect(laptop, "", login+" --name sso --oidc", true, "as alice (operator:data)")
	expect(laptop, "a long enough password", login+" --name alice --user alice", true, "as alice")
	expect(laptop, "", "snapshot create data by-alice", true, "")
	expect(laptop, "", "snapshot create other by-alice", false, `needs the role operator in namespace "other"`)
	if out := laptop.run("namespace list"); !strings.Contains(out, "data") || strings.Contains(out, "other") {
		t.Errorf("alice sees %s", out)
	}
	expect(laptop, "", "status --node west", true, "data")
	expect(laptop, "", "whoami --context root", true, "root (admin)")
	laptop.run("logout")
	laptop.run("context use root")
	if out := laptop.run("token list --user alice"); strings.Count(out, "session-") != 1 {
		t.Errorf("only the OIDC session should be left: %s", out)
	}
	laptop.prints("audit --refused --user alice", "snapshot.create")

	first.stop(syscall.SIGKILL)
	laptop.prints("quota set data --files 100 --json", "true")
	expect(laptop, "", "namespace remove data", false, "--force")
	expect(laptop, "", "namespace remove data --force --purge", true, "were deleted from the bucket")
	sh.prints("audit -n 1 --socket hub-3", "namespace.remove")
}

func TestContextsGolden(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv("HOME", dir)
	golden, err := os.ReadFile("testdata/contexts-v1.golden")
	must(t, err)
	must(t, (&contextsFile{}).save())
	path, _ := contextsPath()
	must(t, os.WriteFile(path, golden, 0))
	f, err := loadContexts()
	must(t, err)
	must(t, f.save())
	if saved, _ := os.ReadFile(path); string(saved) != string(golden) {
		t.Errorf("saved as %s", saved)
	}
	must(t, os.Chmod(path, 0o644))
	if _, err := loadContexts(); err == nil {
		t.Error("a file that others can read was used")
	}
}
