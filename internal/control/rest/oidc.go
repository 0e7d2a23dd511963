package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/sync/singleflight"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
)

const providerTimeout = 10 * time.Second

// oidcVerifier checks ID tokens. It contacts the provider when first used, so that the hub starts without it.
type oidcVerifier struct {
	cfg       config.OIDC
	discovery singleflight.Group
	provider  atomic.Pointer[oidc.Provider]
}

// providerContext limits the time of each request to the provider.
func providerContext(ctx context.Context) context.Context {
	return oidc.ClientContext(ctx, &http.Client{Timeout: providerTimeout})
}

func providerUnreachable(err error) error {
	return &fabric.Error{Op: "reach the identity provider", Code: fabric.Unavailable, Err: fmt.Errorf("%.300v", err)}
}

func (o *oidcVerifier) discover() (*oidc.Provider, error) {
	if o.cfg.Issuer == "" {
		return nil, Invalid("this hub node has no [hub.api.oidc]")
	}
	if p := o.provider.Load(); p != nil {
		return p, nil
	}
	_, err, _ := o.discovery.Do("", func() (any, error) {
		provider, err := oidc.NewProvider(providerContext(context.Background()), o.cfg.Issuer)
		if err == nil {
			o.provider.Store(provider)
		}
		return nil, err
	})
	if err != nil {
		return nil, providerUnreachable(err)
	}
	return o.provider.Load(), nil
}

// verify returns the name and the groups that an ID token proves, or Denied.
func (o *oidcVerifier) verify(ctx context.Context, text string) (name string, groups []string, err error) {
	return o.verifyFor(ctx, text, o.cfg.ClientID, "")
}

// verifyFor is verify for a token that must be for a client, and must have a nonce unless that is "".
func (o *oidcVerifier) verifyFor(ctx context.Context, text, clientID, nonce string) (name string, groups []string, err error) {
	denied := func(err error) (string, []string, error) {
		return "", nil, &fabric.Error{Op: "ID token", Code: fabric.Denied, Err: fmt.Errorf("%.300v", err)}
	}
	provider, err := o.discover()
	if err != nil {
		return "", nil, err
	}
	token, err := provider.Verifier(&oidc.Config{ClientID: clientID}).Verify(ctx, text)
	if err != nil {
		return denied(err)
	}
	if nonce != "" && token.Nonce != nonce {
		return denied(errors.New("it is for another sign-in"))
	}
	var claims map[string]any
	if err := token.Claims(&claims); err != nil {
		return denied(err)
	}
	if name, _ = claims[o.cfg.NameClaim].(string); name == "" || len(name) > 255 {
		return denied(fmt.Errorf("its claim %q is missing or too long: check scopes and name_claim in [hub.api.oidc]", o.cfg.NameClaim))
	}
	if o.cfg.NameClaim == "email" {
		switch claims["email_verified"] {
		case true, "true": // some providers send a string
		case nil:
			return denied(errors.New("it has no claim email_verified: have the provider send it, or set name_claim in [hub.api.oidc]"))
		default:
			return denied(errors.New("the provider has not verified its e-mail address"))
		}
	}
	listed, _ := claims[o.cfg.GroupsClaim].([]any)
	for _, g := range append(listed, claims[o.cfg.GroupsClaim]) { // some providers send one group as a string
		if g, ok := g.(string); ok {
			groups = append(groups, g)
		}
	}
	return name, groups, nil
}
