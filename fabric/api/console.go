package api

import (
	"context"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
)

// CSRFHeader carries BrowserSession.CSRFToken in each request of a browser.
const CSRFHeader = "Spokefs-CSRF"

// EgressPrice is the same as on the admin socket.
type EgressPrice = admin.EgressPrice

// BrowserCredentials are a user and a password, or the code of a one-time sign-in link.
type BrowserCredentials struct {
	User     string `json:"user,omitempty"`
	Password string `json:"password,omitempty"`
	Link     string `json:"link,omitempty"`
}

// BrowserSession is the half of a session that a page keeps. The other half is in a cookie.
type BrowserSession struct {
	CSRFToken string    `json:"csrf_token"`
	Expires   time.Time `json:"expires"`
}

// BrowserSignIn opens a session as the console does. A Client keeps no cookies, so programs use SignIn instead.
func (c *Client) BrowserSignIn(ctx context.Context, with BrowserCredentials) (BrowserSession, error) {
	return post[BrowserSession](ctx, c, at("/browser-sessions"), with)
}

// HubNodePrefetchReports lists what prefetch does for the jobs that read at a hub node, by namespace.
func (c *Client) HubNodePrefetchReports(ctx context.Context, name string) ([]admin.PrefetchReport, error) {
	return list[admin.PrefetchReport](ctx, c, at("/hub/nodes/%s/prefetch", name))
}

// EgressPrice returns the price at which the console shows the cost of traffic.
func (c *Client) EgressPrice(ctx context.Context) (EgressPrice, error) {
	return get[EgressPrice](ctx, c, at("/egress-price"))
}

// PutEgressPrice sets that price.
func (c *Client) PutEgressPrice(ctx context.Context, p EgressPrice) (EgressPrice, error) {
	return put[EgressPrice](ctx, c, at("/egress-price"), p)
}
