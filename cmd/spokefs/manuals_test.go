package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

// TestBashCompletes types into an interactive bash on a terminal, and lets it print each line once Tab has completed it.
func TestBashCompletes(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	self, err := os.Executable()
	must(t, err)
	must(t, os.Symlink(self, sh.dir+"/spokefs"))
	sh.write("my-hub.toml", "")
	sh.write("rc", `PS1='prompt> '; source <(spokefs completion bash); bind -x '"\C-t": printf "<%%s>\n" "$READLINE_LINE"; READLINE_LINE='`)

	term := harness.NewTerminal(t)
	bash := exec.Command("bash", "--noprofile", "--rcfile", "rc", "-i")
	bash.Dir, bash.Env = sh.dir, append(sh.command("").Env, "PATH="+sh.dir+":"+os.Getenv("PATH"), "TERM=xterm", "INPUTRC=/dev/null")
	term.Start(t, bash)
	term.Await(t, "prompt> ")
	for typed, want := range map[string]string{
		"snap":                            "snapshot ",
		"snapshot sch":                    "snapshot schedule ",
		"hub init --bucket s3://b --encr": "hub init --bucket s3://b --encrypt ",
		"portal create x --durable s":     "portal create x --durable spoke ",
		"portal create x --durable=h":     "portal create x --durable=hub ",
		"warm data:/a --incl":             "warm data:/a --include ",
		"hub my-":                         "hub my-hub.toml ",
		"hub run my-":                     "hub run my-hub.toml ",
		"doctor a.toml my-":               "doctor a.toml my-hub.toml ",
		"fsck --offline=my-":              "fsck --offline=my-hub.toml ",
		"gc my-":                          "gc my-",
		"completion f":                    "completion fish ",
	} {
		term.Type(t, "spokefs "+typed+"\t\x14")
		term.Await(t, "<spokefs "+want+">")
	}
}

func TestManPages(t *testing.T) {
	testenv.Long(t)
	if _, err := exec.LookPath("groff"); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	sh.json("man pages")
	for _, cmd := range documentedGrammar().Leaves(true) {
		name := cmd.Name
		for p := cmd.Parent; p != nil; p = p.Parent {
			name = p.Name + "-" + name
		}
		sh.read("pages/" + name + ".1")
	}
	pages, _ := filepath.Glob(sh.dir + "/pages/*")
	groff := exec.Command("groff", append([]string{"-man", "-ww", "-Tascii", "-P-cbou", "-rLL=200n"}, pages...)...)
	var warnings strings.Builder
	groff.Stderr = &warnings
	text, err := groff.Output()
	if err != nil || warnings.Len() > 0 {
		t.Fatalf("groff: %v\n%s", err, &warnings)
	}
	for _, want := range []string{
		"spokefs hub join <token> --bucket URL [flags]", `  data = "/var/lib/spokefs/hub"`, "Default: ~/.local/share/spokefs.", "spokefs-snapshot-create(1)",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("the pages have no %q", want)
		}
	}
}
