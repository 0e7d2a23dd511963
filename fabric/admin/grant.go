package admin

import (
	"github.com/spokefs/spokefs/fabric/system"
)

// Grant changes what a spoke may do in one namespace.
type Grant struct {
	Spoke    string       `json:"spoke"`
	Grant    system.Grant `json:"grant"`
	Withdraw bool         `json:"withdraw,omitempty"` // remove the grant instead of setting it
}
