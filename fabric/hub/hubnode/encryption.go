package hubnode

import (
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/hubbucket"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage/crypt"
)

// useTenantKey makes the key of a namespace's tenant wrap its data keys, if the bucket is encrypted.
func (b *hubBucket) useTenantKey(v kv.View, n *system.Namespace) {
	if encrypted, ok := b.Plain.(*crypt.Bucket); ok && n.Tenant != "" {
		t, _ := system.GetTenant(v, n.Tenant)
		encrypted.SetTenant(hubbucket.PackPrefix(n.Info), t.ID())
	}
}
