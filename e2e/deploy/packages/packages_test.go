package packages

import (
	"debug/elf"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

const repo = "../../.."

// run runs a program in a directory, with more environment variables, and returns what it has printed.
func run(t *testing.T, dir string, env []string, args ...string) string {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), env...)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

func TestDist(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("builds packages")
	}
	if os.Getenv("SPOKEFS_NFPM") == "" {
		harness.Lacking(t, errors.New("SPOKEFS_NFPM does not name nfpm; e2e/tools.sh builds it"))
	}
	t.Parallel()
	dist := t.TempDir()
	run(t, repo, []string{"VERSION=v1.2.3"}, "deploy/packages/dist.sh", dist, runtime.GOARCH)
	if sums := run(t, dist, nil,
		"sha256sum", "--check", "SHA256SUMS"); !regexp.MustCompile(`(?m)^spokefs-1.2.3-1.\w+.rpm: OK$`).MatchString(sums) {
		t.Errorf("no .rpm among\n%s", sums)
	}

	t.Run("tarball", func(t *testing.T) {
		prefix := t.TempDir()
		run(t, prefix, nil, "tar", "--strip-components=1", "-xf", dist+"/spokefs-1.2.3-linux-"+runtime.GOARCH+".tar.gz")
		if got := run(t, prefix, nil, "bin/spokefs", "--version"); got != "spokefs v1.2.3" {
			t.Errorf("the version is %q", got)
		}
		run(t, prefix, nil, "grep", "^ExecStart=/usr/local/bin/spokefs ", "lib/systemd/system/spokefs-spoke.service")
		program, err := elf.Open(prefix + "/sbin/mount.fuse.spokefs")
		if err != nil {
			t.Fatal(err)
		}
		defer program.Close()
		if program.Section(".interp") != nil {
			t.Error("the program is linked dynamically")
		}
	})

	t.Run("deb", func(t *testing.T) {
		harness.Root(t)
		_, noDpkg := exec.LookPath("dpkg")
		_, noSystemd := exec.LookPath("systemd-analyze")
		if err := errors.Join(noDpkg, noSystemd, fuse.Available()); err != nil {
			harness.Lacking(t, err)
		}
		run(t, ".", nil, "unshare", "--mount", "--pid", "--net", "--fork", "--kill-child",
			"bash", "testdata/private-root.sh", t.TempDir(), dist+"/spokefs_1.2.3_"+runtime.GOARCH+".deb")
	})
}

// Each of these settings makes systemd give a service its own mount namespace, or hides /dev/fuse from it.
var hidesMounts = regexp.MustCompile(
	`(?m)^(Private\w+|Protect\w+|\w+Paths|TemporaryFileSystem|Mount\w+|Root\w+|ProcSubset|DynamicUser|LogNamespace|\w+Credential\w*)=`)

func TestTheSpokesUnitKeepsItsMountsVisible(t *testing.T) {
	for unit, hides := range map[string]bool{"spokefs-spoke.service": false, "spokefs-keeper.service": false, "spokefs-hub.service": true} {
		text, err := os.ReadFile(filepath.Join(repo, "deploy/packages", unit))
		if found := hidesMounts.FindAll(text, -1); err != nil || (len(found) > 0) != hides {
			t.Errorf("%s has %q, %v", unit, found, err)
		}
	}
}

// TestGoInstall publishes the work tree as a tag of a local git repository, and installs it by the module's name. That
// fails for a module with a replace directive, or with a file that cannot be part of a module.
func TestGoInstall(t *testing.T) {
	testenv.Long(t)
	if testing.Short() {
		t.Skip("builds the program")
	}
	t.Parallel()
	const module = "github.com/spokefs/spokefs"
	dir := t.TempDir()
	env := []string{
		"GIT_CONFIG_GLOBAL=" + dir + "/gitconfig", "GIT_ALLOW_PROTOCOL=file",
		// Other modules come from the cache, and ours from git. Nothing uses the network or changes the cache.
		"GOPROXY=file://" + run(t, repo, nil, "go", "env", "GOMODCACHE") + "/cache/download", "GONOPROXY=" + module, "GOSUMDB=off",
		"GOMODCACHE=" + dir + "/modules", "GOBIN=" + dir, "GOFLAGS=-modcacherw", "GOTOOLCHAIN=local", "CGO_ENABLED=0",
	}
	run(t, repo, env, "bash", "-euo", "pipefail", "-c", `
		git config --global url."file://$0/origin".insteadOf https://`+module+`
		git config --global safe.directory '*'
		git init --quiet "$0/origin"
		git ls-files -z --cached --others --exclude-standard | tar --create --null --ignore-failed-read --files-from - | tar -x -C "$0/origin"
		cd "$0/origin"
		git add --all
		git -c user.name=test -c user.email=test@example.org commit --quiet --message release
		git tag v0.99.0`, dir)
	// With -trimpath, the libraries' compiled code is shared with 'make build'.
	run(t, dir, env, "go", "install", "-trimpath", "-ldflags=-s -w", module+"/cmd/spokefs@latest")
	if got := run(t, dir, nil, "./spokefs", "version"); got != "spokefs v0.99.0" {
		t.Errorf("the version is %q", got)
	}
}
