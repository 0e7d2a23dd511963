package main

import (
	"context"
	"errors"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

type tokenCmd struct {
	Create tokenCreate `cmd:"" help:"Create an API token and print it, once."`
	List   tokenList   `cmd:"" help:"List API tokens and sessions, without secrets."`
	Remove tokenRemove `cmd:"" help:"Remove an API token, or end a session."`
}

// tokenArg names a token.
type tokenArg struct {
	target
	output
	Name string `arg:"" help:"The token's name, such as laptop or ci."`
	User string `help:"Whose token it is. Default: yours, if you are logged in."`
}

func (a *tokenArg) owner(ctx context.Context) (string, error) {
	if a.User != "" {
		return a.User, nil
	}
	who, err := a.identity(ctx)
	if err == errNotLoggedIn {
		err = errors.New("--user is required on the admin socket")
	}
	return who.User, err
}

type tokenCreate struct {
	tokenArg
	TTL  time.Duration `help:"How long the token is valid; at most 366d." default:"90d"`
	Role *[]string     `placeholder:"ROLE[:NAMESPACE],..." help:"Allow no more than these roles. Default: whatever roles the user has."`
}

// Run implements the command.
func (c *tokenCreate) Run(ctx context.Context) (err error) {
	r := admin.TokenRequest{Name: c.Name, TTL: c.TTL}
	if c.Role != nil {
		if r.Roles, err = parseRoles(*c.Role); err != nil {
			return err
		}
		if len(r.Roles) == 0 {
			return errors.New("--role is empty; leave it out for a token with all of the user's roles")
		}
	}
	if r.User, err = c.owner(ctx); err != nil {
		return err
	}
	c.noteInactiveUser(ctx, r.User)
	n := c.node()
	t, err := n.CreateAPIToken(ctx, r)
	if err != nil {
		return err
	}
	status, _ := n.Status(ctx) // only for the hint
	for _, e := range status.Endpoints {
		if e.Protocol == "api" {
			notef("use it with: spokefs login %s --fingerprint %s", e.Address, e.Note)
		}
	}
	return c.show(t, func() { printLine(t.Secret) })
}

type tokenList struct {
	target
	output
	User string `help:"Only this user's. Default: everybody's for an admin of the hub or tenant, and otherwise yours."`
}

// Run implements the command.
func (c *tokenList) Run(ctx context.Context) error {
	if c.User == "" {
		who, err := c.identity(ctx)
		if err != nil && err != errNotLoggedIn {
			return err
		}
		if !managesAccounts(who) {
			c.User = who.User
		}
	}
	all, err := c.node().APITokens(ctx, c.User)
	if err != nil {
		return err
	}
	if len(all) == 0 && c.User != "" && !c.JSON {
		notef("no token belongs to a user named %s", c.User)
	}
	rows := [][]string{{"USER", "TOKEN", "ROLES", "CREATED", "EXPIRES"}}
	for _, t := range all {
		roles := "the user's"
		if len(t.Roles) > 0 {
			roles = rolesText(t.Roles)
		}
		rows = append(rows, []string{t.User, t.Name, roles, localTime(t.Created), localTime(t.Expires)})
	}
	return c.show(all, func() { table(rows) })
}

type tokenRemove struct{ tokenArg }

// Run implements the command.
func (c *tokenRemove) Run(ctx context.Context) error {
	user, err := c.owner(ctx)
	if err != nil {
		return err
	}
	return c.done(c.node().RemoveAPIToken(ctx, admin.TokenName{User: user, Name: c.Name}))
}
