package main

import "github.com/alecthomas/kong"

// tasks are the headings under which the help lists the commands.
var tasks = []kong.Group{
	{Key: "start", Title: "Try it:"},
	{Key: "train", Title: "Run training jobs:"},
	{Key: "files", Title: "Work with files:"},
	{Key: "recover", Title: "Get files back:"},
	{Key: "move", Title: "Bring data in and out:"},
	{Key: "setup", Title: "Set up the fabric:"},
	{Key: "access", Title: "Control access:"},
	{Key: "login", Title: "Work from another machine:"},
	{Key: "watch", Title: "Find problems:"},
	{Key: "repair", Title: "Check and repair the hub:"},
	{Key: "program", Title: "This program:"},
}

// ungroupSubcommands keeps a command's own help from listing its subcommands under its task, as kong would.
func ungroupSubcommands(k *kong.Kong) error {
	plain := &kong.Group{Key: "commands", Title: "Commands:"}
	for _, command := range k.Model.Children {
		for _, sub := range command.Children {
			sub.Group = plain
		}
	}
	return nil
}
