package main

import (
	"context"

	"github.com/spokefs/spokefs/fabric/admin"
)

type consoleCmd struct {
	target
	output
	User string `help:"Who the link signs in. Default: you, if you are logged in, and otherwise the user admin, who is created when the link is used."`
}

// Help is shown by --help.
func (consoleCmd) Help() string {
	return `The link works once, for 15 minutes, and only at the hub node that made it. Users who have a password can also
sign in at the address of the admin API.`
}

// Run implements the command.
func (c *consoleCmd) Run(ctx context.Context) error {
	c.noteInactiveUser(ctx, c.User)
	if c.User == "" {
		who, err := c.identity(ctx)
		if err != nil && err != errNotLoggedIn {
			return err
		}
		c.User = who.User
	}
	link, err := c.node().CreateSignInLink(ctx, admin.SignInLinkRequest{User: c.User})
	if err != nil {
		return err
	}
	return c.show(link, func() { printLine(link.URL) })
}
