package main

import (
	"slices"
	"strings"
	"testing"

	"github.com/alecthomas/kong"
)

func TestTheHelpListsEachCommandUnderATask(t *testing.T) {
	var out strings.Builder
	app, err := kong.New(&cli{}, append(grammar(), kong.Writers(&out, &out), kong.Exit(func(int) {}))...)
	must(t, err)
	for _, command := range app.Model.Children {
		if command.Group == nil || !slices.Contains(tasks, *command.Group) {
			t.Errorf("the command %s belongs to no task", command.Name)
		}
	}
	app.Parse([]string{"snapshot", "--help"})
	if help := out.String(); !strings.Contains(help, "\nCommands:\n") || strings.Contains(help, "Get files back") {
		t.Errorf("the help of a command with subcommands:\n%s", help)
	}
}
