package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
	"golang.org/x/term"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
)

type loginCmd struct {
	output
	URLs        []string `arg:"" name:"url" help:"The hub's API, such as https://hub-1:7443. With the addresses of several nodes, commands use the first that is up."`
	User        string   `help:"Sign in with this user's password instead of an API token." xor:"method"`
	OIDC        bool     `name:"oidc" help:"Sign in at the hub's identity provider, in a browser on any device." xor:"method"`
	IDToken     bool     `name:"id-token" help:"Sign in with an OIDC ID token that you already have." xor:"method"`
	Fingerprint string   `help:"The fingerprint of the hub's certificate, as 'spokefs status' shows it at the hub." placeholder:"sha256:HEX" xor:"trust"`
	CA          string   `name:"ca" type:"existingfile" placeholder:"FILE" help:"Trust the certificate authorities in this PEM file instead of the system's." xor:"trust"`
	Name        string   `help:"The name of the context. Default: the host of the first URL."`
}

// Help is shown by --help.
func (loginCmd) Help() string {
	return `Asks for the API token, password or ID token, or reads it from standard input. The hub and a token are stored as a
context in ~/.config/spokefs/contexts.json, which only you can read. Commands then talk to that hub unless they get
--socket or --context. To reach a spoke through the hub, add --node SPOKE.

A certificate that the system does not trust needs --fingerprint or --ca. On a terminal you can also confirm the
fingerprint that is shown. No secret is sent before that.`
}

// Run implements the command.
func (c *loginCmd) Run(ctx context.Context) error {
	f, err := loadContexts()
	if err != nil {
		return err
	}
	h, name := &hubContext{}, c.Name
	for text := range strings.SplitSeq(strings.Join(c.URLs, ","), ",") {
		u, err := api.ParseURL(text)
		if err != nil {
			return err
		}
		h.URLs, name = append(h.URLs, u.String()), cmp.Or(name, u.Hostname())
	}
	if err := c.trust(ctx, h, f.Contexts[name]); err != nil {
		return err
	}
	if h.Token, err = c.token(ctx, h); err != nil {
		return err
	}
	client, err := h.client()
	if err != nil {
		return err
	}
	who, err := client.Identity(ctx)
	if err != nil {
		return err
	}
	h.User, h.Session, h.Expires = who.User, who.Session, who.Expires
	if f, err = loadContexts(); err != nil { // the prompts may have taken long
		return err
	}
	f.Contexts[name], f.Current = h, name
	if err := f.save(); err != nil {
		return err
	}
	return c.show(object{"context": name, "user": who.User, "roles": who.Roles, "expires": who.Expires}, func() {
		printf("logged in to %s as %s (%s) until %s\n", name, who.User, ownRolesText(who), localTime(who.Expires))
	})
}

// ownRolesText names a tenant's user's role in the whole tenant, which holds even if the tenant has no namespace yet.
func ownRolesText(who api.Identity) string {
	if len(who.Roles) == 0 && who.TenantRole != "" {
		return fmt.Sprintf("%s of the tenant %s", who.TenantRole, who.Tenant)
	}
	return rolesText(who.Roles)
}

// trust decides how the hub's certificate is checked. old is the context that is being replaced, or nil.
func (c *loginCmd) trust(ctx context.Context, h, old *hubContext) (err error) {
	switch {
	case c.Fingerprint != "":
		h.Fingerprint, err = api.ParseFingerprint(c.Fingerprint)
		return err
	case c.CA != "":
		pem, err := os.ReadFile(c.CA)
		if h.CA = string(pem); err == nil && h.CA == "" {
			err = fmt.Errorf("%s is empty", c.CA)
		}
		return err
	case old != nil && slices.Contains(old.URLs, h.URLs[0]):
		h.Fingerprint, h.CA = old.Fingerprint, old.CA
		return nil
	}
	var fingerprint string
	var trusted bool
	for _, address := range h.URLs {
		if fingerprint, trusted, err = api.Probe(ctx, address); err == nil {
			break
		}
	}
	if err != nil || trusted {
		return err
	}
	unknown := fmt.Sprintf("the hub's certificate has the fingerprint %s; compare it with what 'spokefs status' shows at the hub",
		fingerprint)
	if !term.IsTerminal(int(os.Stdin.Fd())) {
		return errors.New(unknown + ", and pass it with --fingerprint")
	}
	notef("%s", unknown)
	yes, err := askYes(ctx, "Is it the same?")
	if err == nil && !yes {
		err = errors.New("the certificate was not accepted")
	}
	h.Fingerprint = fingerprint
	return err
}

// token returns the API token that the user has, or else opens a session.
func (c *loginCmd) token(ctx context.Context, h *hubContext) (string, error) {
	anonymous, err := h.client()
	if err != nil {
		return "", err
	}
	options, err := anonymous.SignInOptions(ctx) // a wrong address should fail before the prompt
	if err != nil {
		return "", err
	}
	with := api.Credentials{User: c.User}
	switch {
	case c.User != "":
		with.Password, err = readSecret(ctx, "Password")
	case c.IDToken:
		with.IDToken, err = readSecret(ctx, "ID token")
		with.IDToken = strings.TrimSpace(with.IDToken)
	case c.OIDC:
		with, err = deviceFlow(ctx, options.OIDC)
	default:
		token, err := readSecret(ctx, "API token")
		return strings.TrimSpace(token), err
	}
	if err != nil {
		return "", err
	}
	session, err := anonymous.SignIn(ctx, with)
	return session.Secret, err
}

// deviceFlow gets an ID token by OAuth's device authorization grant, which needs no browser on this machine.
func deviceFlow(ctx context.Context, p *api.OIDCProvider) (with api.Credentials, err error) {
	if p == nil {
		return with, errors.New("the hub has no identity provider: see [hub.api.oidc]")
	}
	ctx = oidc.ClientContext(ctx, &http.Client{Timeout: 30 * time.Second})
	provider, err := oidc.NewProvider(ctx, p.Issuer)
	if err != nil {
		return with, err
	}
	conf := oauth2.Config{ClientID: p.ClientID, ClientSecret: p.PublicSecret, Endpoint: provider.Endpoint(), Scopes: p.Scopes}
	if conf.Endpoint.AuthStyle = oauth2.AuthStyleInParams; conf.Endpoint.DeviceAuthURL == "" {
		return with, errors.New("the identity provider has no device flow: get an ID token elsewhere, and use --id-token")
	}
	device, err := conf.DeviceAuth(ctx)
	if err != nil {
		return with, err
	}
	notef("open %s and confirm the code %s", cmp.Or(device.VerificationURIComplete, device.VerificationURI), device.UserCode)
	token, err := conf.DeviceAccessToken(ctx, device)
	if err != nil {
		return with, err
	}
	with.IDToken, _ = token.Extra("id_token").(string)
	if with.IDToken == "" {
		return with, errors.New("the identity provider returned no ID token")
	}
	if p.WantsAccessToken {
		with.AccessToken = token.AccessToken
	}
	return with, nil
}

var stdin = bufio.NewReader(io.LimitReader(os.Stdin, 64<<10))

func readLine() (string, error) {
	line, err := stdin.ReadString('\n')
	if err == io.EOF {
		err = nil
	}
	return strings.TrimRight(line, "\r\n"), err
}

// askYes asks a question whose default answer is no.
func askYes(ctx context.Context, question string) (bool, error) {
	answer, err := prompt(ctx, question+" [y/N] ", readLine)
	answer = strings.ToLower(strings.TrimSpace(answer))
	return answer == "y" || answer == "yes", err
}

// prompt asks a question on standard error, and gives up when ctx ends.
func prompt(ctx context.Context, question string, read func() (string, error)) (string, error) {
	fmt.Fprint(os.Stderr, question)
	var answer string
	done := make(chan error, 1)
	go func() {
		var err error
		answer, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return answer, err
	case <-ctx.Done():
		return "", ctx.Err()
	}
}

// readSecret asks for a secret without showing it, or reads a line if standard input is no terminal.
func readSecret(ctx context.Context, what string) (secret string, err error) {
	fd := int(os.Stdin.Fd())
	if state, notTerminal := term.GetState(fd); notTerminal != nil {
		secret, err = prompt(ctx, "", readLine)
	} else {
		defer fmt.Fprintln(os.Stderr)
		defer term.Restore(fd, state) // after an interrupt
		secret, err = prompt(ctx, what+": ", func() (string, error) {
			text, err := term.ReadPassword(fd)
			return string(text), err
		})
	}
	if err == nil && secret == "" {
		err = fmt.Errorf("%s: nothing was entered on standard input", what)
	}
	return secret, err
}

type logoutCmd struct {
	output
	Name string `arg:"" optional:"" help:"The context. Default: the current one."`
}

// Help is shown by --help.
func (logoutCmd) Help() string {
	return `A session from a password or OIDC is also ended at the hub. An API token stays valid until 'spokefs token remove'.`
}

// Run implements the command.
func (c *logoutCmd) Run(ctx context.Context) error {
	f, err := loadContexts()
	if err != nil {
		return err
	}
	name := cmp.Or(c.Name, os.Getenv(contextVariable), f.Current)
	if name == "" {
		return errors.New("you are not logged in")
	}
	h, err := f.named(name)
	if err != nil {
		return err
	}
	if delete(f.Contexts, name); f.Current == name {
		f.Current = ""
	}
	if err := f.save(); err != nil || !h.Session {
		return c.done(err)
	}
	client, err := h.client()
	if err == nil {
		err = client.SignOut(ctx)
	}
	if err != nil && !errors.Is(err, fabric.Denied) { // then it has already ended
		notef("the context was removed, but the hub keeps its session until %s: %v", localTime(h.Expires), err)
	}
	return c.done(nil)
}

type whoamiCmd struct {
	target
	output
}

// Run implements the command.
func (c *whoamiCmd) Run(ctx context.Context) error {
	who, err := c.identity(ctx)
	if err != nil {
		return err
	}
	return c.show(who, func() {
		printf("%s (%s), with the token %s until %s\n", who.User, ownRolesText(who), who.Token, localTime(who.Expires))
	})
}

// identity asks the hub whose token the context has.
func (t target) identity(ctx context.Context) (api.Identity, error) {
	hub, err := t.remote()
	if err != nil {
		return api.Identity{}, err
	}
	if hub == nil {
		return api.Identity{}, errNotLoggedIn
	}
	return hub.Identity(ctx)
}

var errNotLoggedIn = errors.New("this command talks to the admin socket, which has no user and allows everything; " +
	"see 'spokefs login --help'")
