package node

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"os/user"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// systemGroups implements nfs.GroupSource.
type systemGroups struct{}

// GroupsOf returns the groups that this machine gives a user. It asks getent where that is installed, because a
// static binary reads only /etc/passwd and /etc/group, and so would miss LDAP and other name services.
func (systemGroups) GroupsOf(ctx context.Context, uid uint32) ([]uint32, error) {
	number := strconv.FormatUint(uint64(uid), 10)
	ids, err := groupsFromGetent(ctx, number)
	if errors.Is(err, exec.ErrNotFound) {
		ids, err = groupsFromFiles(number)
	}
	if err != nil {
		return nil, err
	}
	groups := make([]uint32, len(ids))
	for i, id := range ids {
		gid, err := strconv.ParseUint(id, 10, 32)
		if err != nil {
			return nil, fmt.Errorf("user %d has the group ID %q", uid, id)
		}
		groups[i] = uint32(gid)
	}
	return groups, nil
}

func groupsFromGetent(ctx context.Context, uid string) ([]string, error) {
	const keyNotFound = 2
	entry, err := exec.CommandContext(ctx, "getent", "passwd", uid).Output()
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) && exit.ExitCode() == keyNotFound {
		return nil, fabric.NotExist
	}
	if err != nil {
		return nil, fmt.Errorf("getent passwd: %w", err)
	}
	name, _, _ := strings.Cut(string(entry), ":")
	list, err := exec.CommandContext(ctx, "id", "-G", "--", name).Output()
	if err != nil {
		return nil, fmt.Errorf("id -G: %w", err)
	}
	return strings.Fields(string(list)), nil
}

func groupsFromFiles(uid string) ([]string, error) {
	u, err := user.LookupId(uid)
	if errors.As(err, new(user.UnknownUserIdError)) {
		return nil, fabric.NotExist
	}
	if err != nil {
		return nil, err
	}
	return u.GroupIds()
}
