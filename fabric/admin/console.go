package admin

import (
	"context"
	"net/http"
	"net/url"
	"time"
)

// FirstAdmin is the user of a sign-in link that names none. If there is no such user when the link is used, it is
// created with the role admin in the whole hub.
const FirstAdmin = "admin"

// SignInLinkRequest asks for a SignInLink.
type SignInLinkRequest struct {
	User string `json:"user,omitempty"` // default: FirstAdmin
}

// SignInLink signs one browser in to the console. It is a secret, and works only at the hub node that made it.
type SignInLink struct {
	URL     string    `json:"url"`
	Expires time.Time `json:"expires"`
}

// SignInLinker is an optional interface of a Node that serves the console.
type SignInLinker interface {
	CreateSignInLink(ctx context.Context, r SignInLinkRequest) (SignInLink, error)
}

// EgressPrice is what the operator pays for bytes that leave the hub. Only the console's report of savings uses it.
type EgressPrice struct {
	PerGiB   float64 `json:"per_gib"`
	Currency string  `json:"currency"` // an ISO 4217 code such as USD; empty until a price is set
}

// EgressPricer is an optional interface of a Node that stores an EgressPrice.
type EgressPricer interface {
	EgressPrice(ctx context.Context) (EgressPrice, error)
	SetEgressPrice(ctx context.Context, p EgressPrice) error
}

func consoleRoutes(mux *http.ServeMux, n Node) {
	if e, ok := n.(EgressPricer); ok {
		query(mux, "/v1/egress-price", func(ctx context.Context, _ url.Values) (any, error) { return e.EgressPrice(ctx) })
		post(mux, "/v1/egress-price", func(ctx context.Context, p *EgressPrice) (any, error) { return nil, e.SetEgressPrice(ctx, *p) })
	}
	if l, ok := n.(SignInLinker); ok {
		post(mux, "/v1/sign-in-links", func(ctx context.Context, r *SignInLinkRequest) (any, error) { return l.CreateSignInLink(ctx, *r) })
	}
}

// CreateSignInLink implements SignInLinker.
func (c *Client) CreateSignInLink(ctx context.Context, r SignInLinkRequest) (l SignInLink, err error) {
	err = c.post(ctx, "/v1/sign-in-links", r, decodeInto(&l))
	return l, err
}

// EgressPrice implements EgressPricer.
func (c *Client) EgressPrice(ctx context.Context) (EgressPrice, error) {
	return get[EgressPrice](ctx, c, "/v1/egress-price")
}

// SetEgressPrice implements EgressPricer.
func (c *Client) SetEgressPrice(ctx context.Context, p EgressPrice) error {
	return c.post(ctx, "/v1/egress-price", p, nil)
}
