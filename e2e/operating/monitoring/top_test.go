package monitoring

import (
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

func TestTopShowsHotPathsAsText(t *testing.T) {
	w := open(t, harness.Spec{})
	const name, shown = "/a\x1b]0;owned\a\n\u202eb", `main:/a\x1b]0;owned\a\n\u202eb`
	content := noise(1, 100_000)
	write(t, w.Hub, name, content)
	spoke := join(t, w, harness.Spec{S3: true})
	stop := make(chan struct{})
	var reader sync.WaitGroup
	defer reader.Wait()
	defer close(stop)
	reader.Go(func() {
		for tryRead(t, spoke, name, content) == nil {
			select {
			case <-stop:
				return
			default:
			}
		}
	})
	top := []string{"top", "--interval", "100ms", "--socket", spoke.Socket()}

	harness.Eventually(t, "top --json has the file", func() error {
		out, err := w.Spokefs(append(top, "--json")...)
		must(t, err)
		var a admin.Activity
		must(t, json.Unmarshal(out, &a))
		if len(a.Hot) != 1 || a.Hot[0].Path != name || a.Hot[0].Bytes == 0 || a.Hits == 0 || a.Read == 0 {
			return errors.New(string(out))
		}
		return nil
	})
	harness.Eventually(t, "top --once has the file", func() error {
		out, err := w.Spokefs(append(top, "--once")...)
		if must(t, err); !strings.Contains(string(out), shown) {
			return errors.New(string(out))
		}
		t.Logf("\n%s", out)
		return nil
	})

	binary, err := harness.Binary()
	must(t, err)
	term := harness.NewTerminal(t)
	live := exec.CommandContext(t.Context(), binary, top...)
	live.Stdin, live.Stdout, live.Stderr = term.File, term.File, term.File
	live.Env, live.SysProcAttr = append(os.Environ(), "TERM=xterm"), &syscall.SysProcAttr{Setsid: true, Setctty: true}
	must(t, live.Start())
	if screen := term.Await(t, `owned\a\n\u202eb`); strings.Contains(screen, "\x1b]0;owned") || strings.Contains(screen, "\u202e") {
		t.Errorf("a file name acts on the terminal: %q", screen)
	}
	spoke.Kill()
	term.Await(t, "retrying")
	term.Type(t, "q")
	must(t, live.Wait())
}
