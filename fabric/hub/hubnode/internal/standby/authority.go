package standby

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/recoverykey"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/replica"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/storage/disk"
)

// keyFile, in the data directory, has the recovery key with which the standby last opened the hub's authority.
const keyFile = "recovery-key"

// authority keeps the hub's authority on the standby's disk, and asks the hub for the key if it is sealed.
type authority struct {
	copy    *hubCopy
	courier replica.Courier
	base    string // from which it was unpacked
	sealed  bool   // no key has opened it yet
}

// request returns what the standby's report asks of the hub.
func (a *authority) request() []byte {
	if !a.sealed {
		return nil
	}
	return a.courier.Request()
}

// update follows a catchUp. It looks at each new base, because a restore without the recovery key replaces the authority.
func (a *authority) update(ctx context.Context) error {
	base := a.copy.groups[0].At().Base.Name
	if base == a.base && !a.sealed {
		return nil
	}
	dir, err := a.copy.dir.Dir(datadir.AuthorityDir)
	if err != nil {
		return err
	}
	if base != a.base {
		if err := a.saveKey(dir); err != nil { // an authority from an older release came without one
			return err
		}
		if err := a.copy.unpackAuthority(ctx); err != nil {
			return err
		}
		if dir, err = a.copy.dir.Dir(datadir.AuthorityDir); err != nil {
			return err
		}
	}
	if err := CheckDomain(a.copy.dir, a.copy.cfg.Domain); err != nil {
		return err
	}
	err = a.unseal(ctx, dir)
	if a.sealed = errors.Is(err, identity.ErrSealed); err != nil && !a.sealed {
		return err
	}
	a.base = base
	return a.saveKey(dir)
}

// unseal tries the keys that the standby has, and then the hub's answer.
func (a *authority) unseal(ctx context.Context, dir disk.Dir) error {
	saved, err := disk.ReadFile(a.copy.dir, keyFile)
	if err != nil {
		return err
	}
	// A bad file must not stop the copy. The standby then asks the hub, and its report says so.
	keys, _ := identity.ParseRecoveryKeys(string(saved))
	given, _ := recoverykey.Read(a.copy.cfg.RecoveryKeyFile)
	if err := identity.Unseal(dir, slices.Concat(keys, given)); !errors.Is(err, identity.ErrSealed) {
		return err
	}
	answer, err := a.courier.Receive(ctx, a.copy.replica)
	if err == nil {
		keys, err = identity.ParseRecoveryKeys(string(answer))
	}
	if err == nil {
		err = identity.Unseal(dir, keys)
	}
	if answer != nil || err != nil && !errors.Is(err, identity.ErrSealed) { // a later request must get an answer of its own
		a.courier = replica.Courier{}
	}
	return err
}

// saveKey keeps the recovery key of an open authority.
func (a *authority) saveKey(dir disk.Dir) error {
	ca, err := identity.ReadCA(dir)
	if err != nil {
		return nil
	}
	return disk.WriteFile(a.copy.dir, keyFile, []byte(ca.RecoveryKey().Text()+"\n"))
}

// forPromotion is update for the last time. It reports whether it has had to replace the authority.
func (a *authority) forPromotion(ctx context.Context) (replaced bool, _ error) {
	if err := a.update(ctx); err != nil || !a.sealed {
		return false, err
	}
	dir, err := a.copy.dir.Dir(datadir.AuthorityDir)
	if err != nil {
		return false, err
	}
	a.sealed = false
	return true, identity.ReplaceSealed(dir)
}

// unpackAuthority takes the hub's authority from a base. If that is damaged, one that was unpacked earlier does as well.
func (c *hubCopy) unpackAuthority(ctx context.Context) error {
	err := c.groups[0].UnpackNewest(ctx, datadir.AuthorityDir, c.dir)
	if !replica.IsDamage(err) {
		return err
	}
	dir, dirErr := c.dir.Dir(datadir.AuthorityDir)
	if dirErr != nil {
		return dirErr
	}
	if earlier, _ := dir.List(); len(earlier) > 0 {
		return nil
	}
	return err
}

// CheckDomain refuses a hub.domain that does not fit the authority in a data directory.
func CheckDomain(data disk.Dir, domain string) error {
	dir, err := data.Dir(datadir.AuthorityDir)
	if err != nil {
		return err
	}
	if err := identity.CheckDomain(dir, domain); err != nil {
		return &fatalError{fmt.Errorf("hub.domain must be that of the hub: %w", err)}
	}
	return nil
}
