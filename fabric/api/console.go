package api

import (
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
