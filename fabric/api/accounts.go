package api

import (
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// Credentials that are only for access to files.
type (
	SSHKey      = system.SSHKey
	SMBPassword = admin.SMBPassword
)

// NewSSHKey is a public key in the format of authorized_keys, without options.
type NewSSHKey struct {
	Key string `json:"key"`
}
