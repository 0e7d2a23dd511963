package api

import (
	"github.com/spokefs/spokefs/fabric/admin"
)

// The resources of tenants, which are the same as on the admin socket.
type (
	Tenant       = admin.Tenant
	NewNamespace = admin.NewNamespace
)
