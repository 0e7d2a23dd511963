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
	verifier  atomic.Pointer[oidc.IDTokenVerifier]
}

func (o *oidcVerifier) discover() (*oidc.IDTokenVerifier, error) {
	if v := o.verifier.Load(); v != nil {
		return v, nil
	}
	_, err, _ := o.discovery.Do("", func() (any, error) {
		ctx := oidc.ClientContext(context.Background(), &http.Client{Timeout: providerTimeout})
		provider, err := oidc.NewProvider(ctx, o.cfg.Issuer)
		if err == nil {
			o.verifier.Store(provider.VerifierContext(ctx, &oidc.Config{ClientID: o.cfg.ClientID}))
		}
		return nil, err
	})
	if err != nil {
		return nil, &fabric.Error{Op: "reach the identity provider", Code: fabric.Unavailable, Err: fmt.Errorf("%.300v", err)}
	}
	return o.verifier.Load(), nil
}

// verify returns the name and the groups that an ID token proves, or Denied.
func (o *oidcVerifier) verify(ctx context.Context, text string) (name string, groups []string, err error) {
	denied := func(err error) (string, []string, error) {
		return "", nil, &fabric.Error{Op: "ID token", Code: fabric.Denied, Err: fmt.Errorf("%.300v", err)}
	}
	verifier, err := o.discover()
	if err != nil {
		return "", nil, err
	}
	token, err := verifier.Verify(ctx, text)
	if err != nil {
		return denied(err)
	}
	var claims map[string]any
	if err := token.Claims(&claims); err != nil {
		return denied(err)
	}
	if name, _ = claims[o.cfg.NameClaim].(string); name == "" || len(name) > 255 {
		return denied(fmt.Errorf("its claim %q is missing or too long", o.cfg.NameClaim))
	}
	if o.cfg.NameClaim == "email" && claims["email_verified"] != true {
		return denied(errors.New("the provider has not verified its e-mail address"))
	}
	listed, _ := claims[o.cfg.GroupsClaim].([]any)
	for _, g := range append(listed, claims[o.cfg.GroupsClaim]) { // some providers send one group as a string
		if g, ok := g.(string); ok {
			groups = append(groups, g)
		}
	}
	return name, groups, nil
}
