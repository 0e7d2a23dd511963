package main

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"github.com/alecthomas/kong"

	"github.com/spokefs/spokefs/cmd/spokefs/internal/completion"
	"github.com/spokefs/spokefs/cmd/spokefs/internal/manpage"
)

// documentedGrammar returns the command tree with defaults that hold for any user.
func documentedGrammar() *kong.Node {
	return kong.Must(&cli{}, append(grammar(), kong.Vars{"data": "~/.local/share/spokefs"})...).Model.Node
}

type completionCmd struct {
	output
	Shell string `arg:"" enum:"bash,zsh,fish" help:"bash, zsh or fish."`
}

// Help is shown by --help.
func (completionCmd) Help() string {
	return `The packages install these scripts. Otherwise, add one of these lines to the shell's start-up file:

  source <(spokefs completion bash)
  source <(spokefs completion zsh)      # after compinit
  spokefs completion fish | source`
}

// Run implements the command.
func (c *completionCmd) Run() error {
	script := completion.Scripts[c.Shell]
	return c.show(object{"shell": c.Shell, "script": script}, func() { fmt.Print(script) })
}

type manCmd struct {
	output
	Dir string `arg:"" type:"path" help:"Where to write them, such as ~/.local/share/man/man1. Older pages there are replaced."`
}

// Run implements the command.
func (c *manCmd) Run() error {
	if err := os.MkdirAll(c.Dir, 0o755); err != nil {
		return err
	}
	pages := manpage.Pages(documentedGrammar(), "spokefs "+version())
	for name, text := range pages {
		if err := os.WriteFile(filepath.Join(c.Dir, name), []byte(text), 0o644); err != nil {
			return err
		}
	}
	return c.show(object{"dir": c.Dir, "pages": slices.Sorted(maps.Keys(pages))}, func() {
		printf("wrote %d pages to %s\n", len(pages), c.Dir)
	})
}
