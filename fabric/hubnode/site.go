package hubnode

import (
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// siteCredentials adds the tenants, S3 keys and users that a remote spoke with the site's grants needs.
func (h *Hub) siteCredentials(v kv.View, site *system.Site) { site.AddTenants(v, h.now()) }
