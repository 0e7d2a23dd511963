package restore

import (
	"errors"
	"fmt"

	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/storage/disk"
)

var errWrongKey = errors.New("the recovery key is of another hub")

// openAuthority makes the authority in a restored data directory usable. Without any key it creates a new one, and reports that.
func openAuthority(data disk.Dir, keys []identity.RecoveryKey) (replaced bool, _ error) {
	dir, err := data.Dir(datadir.AuthorityDir)
	if err != nil {
		return false, err
	}
	if err = identity.Unseal(dir, keys); errors.Is(err, identity.ErrSealed) {
		err = identity.UnsealReplaced(dir, keys)
	}
	switch {
	case !errors.Is(err, identity.ErrSealed):
		return false, err
	case len(keys) > 0:
		return false, errWrongKey
	}
	return true, identity.ReplaceSealed(dir)
}

// refuseKey removes what a restore has unpacked, so that the operator can try another key at once.
func refuseKey(data disk.Dir, file string) error {
	errs := []error{fmt.Errorf("%s: %w; to restore without a key, move that file away", file, errWrongKey)}
	for _, name := range []string{datadir.AuthorityDir, audit.DirName, systemGroup.dir, "namespaces"} {
		errs = append(errs, data.RemoveAll(name))
	}
	return errors.Join(errs...)
}
