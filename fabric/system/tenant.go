package system

// SiteTenants is the part of a Site that concerns tenants.
type SiteTenants struct{}
