package admin

import (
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

// EgressPrice is what the operator pays for bytes that leave the hub. Only the console's report of savings uses it.
type EgressPrice struct {
	PerGiB   float64 `json:"per_gib"`
	Currency string  `json:"currency"` // an ISO 4217 code such as USD; empty until a price is set
}
