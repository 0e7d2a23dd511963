package rest

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"strings"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
)

// A browser signs in with the authorization code flow and PKCE. The page keeps the state and the verifier, so the hub
// stores nothing and any hub node can finish a sign-in. The nonce is the PKCE challenge, which ties the ID token to the
// verifier even at a provider that ignores PKCE.

func (o *oidcVerifier) consoleClientID() string { return cmp.Or(o.cfg.ConsoleClientID, o.cfg.ClientID) }

// consoleClient returns the console's client without its secret.
func (o *oidcVerifier) consoleClient(redirectURI string) (*oauth2.Config, error) {
	if u, err := url.Parse(redirectURI); err != nil || u.Scheme != "https" || u.Host == "" {
		return nil, Invalid("redirect_uri must be the console's https address, got %.200q", redirectURI)
	}
	provider, err := o.discover()
	if err != nil {
		return nil, err
	}
	return &oauth2.Config{ClientID: o.consoleClientID(), Endpoint: provider.Endpoint(), RedirectURL: redirectURI, Scopes: o.cfg.Scopes}, nil
}

// start returns where a browser signs in, and what it must keep until it is back.
func (o *oidcVerifier) start(redirectURI string) (api.OIDCStart, error) {
	client, err := o.consoleClient(redirectURI)
	if err != nil {
		return api.OIDCStart{}, err
	}
	if u, err := url.Parse(client.Endpoint.AuthURL); err != nil || u.Scheme != "https" && u.Scheme != "http" {
		return api.OIDCStart{}, &fabric.Error{
			Op: "identity provider", Code: fabric.Unsupported, Err: errors.New("it names no authorization endpoint for browsers"),
		}
	}
	s := api.OIDCStart{State: rand.Text(), Verifier: oauth2.GenerateVerifier()}
	s.URL = client.AuthCodeURL(s.State, oauth2.S256ChallengeOption(s.Verifier), oidc.Nonce(oauth2.S256ChallengeFromVerifier(s.Verifier)))
	return s, nil
}

// redeem exchanges a code for an ID token, and returns the name and the groups that it proves, or Denied.
func (o *oidcVerifier) redeem(ctx context.Context, code api.OIDCCode) (name string, groups []string, err error) {
	client, err := o.consoleClient(code.RedirectURI)
	if err != nil {
		return "", nil, err
	}
	if err := o.addSecret(client); err != nil {
		return "", nil, err
	}
	token, err := client.Exchange(providerContext(ctx), code.Code, oauth2.VerifierOption(code.Verifier))
	if refusal, ok := errors.AsType[*oauth2.RetrieveError](err); ok && refusal.Response.StatusCode < http.StatusInternalServerError {
		reason := fmt.Errorf("the identity provider has refused it: %.80s %.200s", refusal.ErrorCode, refusal.ErrorDescription)
		return "", nil, &fabric.Error{Op: "authorization code", Code: fabric.Denied, Err: reason}
	}
	if err != nil {
		return "", nil, providerUnreachable(err)
	}
	text, _ := token.Extra("id_token").(string)
	return o.verify(ctx, proof{text, token.AccessToken, client.ClientID, oauth2.S256ChallengeFromVerifier(code.Verifier)})
}

// addSecret reads the file at each use, so that the secret can be replaced without a restart.
func (o *oidcVerifier) addSecret(client *oauth2.Config) error {
	if o.cfg.ConsoleSecretFile == "" {
		client.Endpoint.AuthStyle = oauth2.AuthStyleInParams // a public client sends only its ID
		return nil
	}
	secret, err := os.ReadFile(o.cfg.ConsoleSecretFile)
	if err != nil {
		return &fabric.Error{Op: "hub.api.oidc.console_secret_file", Code: fabric.Unavailable, Err: errors.Unwrap(err)}
	}
	client.ClientSecret = strings.TrimSpace(string(secret))
	return nil
}
