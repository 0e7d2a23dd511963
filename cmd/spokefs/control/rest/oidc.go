package rest

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"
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

// proof is what a provider has given to somebody who signed in there.
type proof struct {
	idToken     string
	accessToken string // may be empty
	clientID    string // for which the ID token must be
	nonce       string // that the ID token must have, unless it is ""
}

// verify returns the name and the groups that p proves, or Denied.
func (o *oidcVerifier) verify(ctx context.Context, p proof) (name string, groups []string, err error) {
	denied := func(err error) (string, []string, error) {
		return "", nil, &fabric.Error{Op: "ID token", Code: fabric.Denied, Err: fmt.Errorf("%.300v", err)}
	}
	provider, err := o.discover()
	if err != nil {
		return "", nil, err
	}
	token, err := provider.Verifier(&oidc.Config{ClientID: p.clientID}).Verify(ctx, p.idToken)
	if err != nil {
		return denied(err)
	}
	if p.nonce != "" && token.Nonce != p.nonce {
		return denied(errors.New("it is for another sign-in"))
	}
	var c claims
	if err := token.Claims(&c); err != nil {
		return denied(err)
	}
	name, err = c.name(o.cfg.NameClaim)
	if err != nil && p.accessToken != "" && provider.UserInfoEndpoint() != "" { // Okta leaves claims out of the ID token
		info, infoErr := userInfo(ctx, provider, p.accessToken)
		if infoErr != nil {
			return denied(fmt.Errorf("%w; the provider's user info has failed too: %w", err, infoErr))
		}
		c = c.completedBy(info)
		name, err = c.name(o.cfg.NameClaim)
	}
	if err != nil {
		return denied(err)
	}
	return name, c.groups(o.cfg.GroupsClaim), nil
}

func userInfo(ctx context.Context, provider *oidc.Provider, accessToken string) (c claims, err error) {
	info, err := provider.UserInfo(providerContext(ctx), oauth2.StaticTokenSource(&oauth2.Token{AccessToken: accessToken}))
	if err == nil {
		err = info.Claims(&c)
	}
	return c, err
}
