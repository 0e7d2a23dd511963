package hubnode

import (
	"slices"

	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
)

// siteCredentials adds the S3 keys and users that a remote spoke with the site's grants needs.
func (h *Hub) siteCredentials(v kv.View, site *system.Site) {
	if slices.ContainsFunc(site.Grants, func(g system.Grant) bool { return g.Shows("s3") }) {
		site.Keys, site.NarrowedKeys = system.SplitKeys(system.Keys(v))
	}
	site.Users = system.FileUsers(v, site.Grants, h.now())
}
