package systemgroup

import (
	"context"

	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/system"
)

// Sealed returns a command in the form that may go to the bucket.
func (sg *Group) Sealed(c system.Command) system.Command {
	v, done := sg.State.View()
	defer done()
	return c.Sealed(v, sg.Vault)
}

// SealsAuthority reports whether the bucket gets the authority only in sealed form, so that a restore needs the recovery key.
// In an encrypted bucket, the master key protects it.
func (sg *Group) SealsAuthority() bool {
	return !sg.cfg.Encryption.Enabled() && feature.Has(sg.ClusterVersion(), feature.SealedSecrets)
}

// SealEarlierSecrets seals what was stored at a lower cluster version.
func (sg *Group) SealEarlierSecrets(ctx context.Context) error {
	v, done := sg.State.View()
	due := system.SealingsDue(v, sg.Vault)
	done()
	for _, c := range due {
		if _, err := sg.Change(ctx, "seal a secret", c); err != nil {
			return err
		}
	}
	if len(due) == 0 {
		return nil
	}
	return sg.Sync(ctx)
}
