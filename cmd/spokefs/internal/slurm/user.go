package slurm

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"syscall"

	"github.com/spokefs/spokefs/fabric/admin"
)

// user is a job's user. Its methods run programs of coreutils, with no shell. A separate process has none of root's
// privileges, and can be left behind if it is stuck on a mount.
type user struct{ syscall.Credential }

// lookUpUser finds the supplementary groups with id(1), because a static program cannot ask LDAP or SSSD.
func lookUpUser(ctx context.Context, j Job) (user, error) {
	u := user{syscall.Credential{Uid: j.UID, Gid: j.GID}}
	out, err := run(ctx, nil, "", "id", "-G", "--", cmp.Or(j.User, fmt.Sprint(j.UID)))
	if err != nil {
		return u, fmt.Errorf("cannot find the user's groups: %w", err)
	}
	for field := range strings.FieldsSeq(out) {
		gid, err := strconv.ParseUint(field, 10, 32)
		if err != nil {
			return u, fmt.Errorf("cannot find the user's groups: id printed %q", out)
		}
		u.Groups = append(u.Groups, uint32(gid))
	}
	return u, nil
}

func (u user) holder(name string) *admin.Holder {
	return &admin.Holder{Name: name, UID: u.Uid, GID: u.Gid, Groups: u.Groups}
}

// resolve returns the path of an existing file without symbolic links.
func (u user) resolve(ctx context.Context, path string) (string, error) {
	out, err := run(ctx, &u.Credential, "", "realpath", "-e", "-z", "--", path)
	return strings.TrimSuffix(out, "\x00"), err
}

// create writes a new file. It fails if the name exists, even as a symbolic link.
func (u user) create(ctx context.Context, path, text string) error {
	_, err := run(ctx, &u.Credential, text, "dd", "conv=excl", "status=none", "of="+path)
	return err
}

// run runs a program as a user, or as this process if that is nil, and returns what it printed.
func run(ctx context.Context, as *syscall.Credential, input, program string, args ...string) (string, error) {
	path := "/usr/bin/" + program // slurmd sets no PATH
	if _, err := os.Stat(path); err != nil {
		path = "/bin/" + program
	}
	var out, problem limitedBuffer
	cmd := exec.CommandContext(ctx, path, args...)
	cmd.Args[0], cmd.Dir, cmd.Env = program, "/", []string{"LC_ALL=C"}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(input), &out, &problem
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: as}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Run() }()
	select {
	case <-ctx.Done():
	case err := <-ended:
		if err == nil {
			return out.text.String(), nil
		} else if ctx.Err() == nil {
			return "", errors.New(cmp.Or(strings.TrimSpace(problem.text.String()), program+": "+err.Error()))
		}
	}
	return "", fmt.Errorf("%s did not end in time", program)
}

// limitedBuffer refuses to grow beyond what the programs have reason to print.
type limitedBuffer struct{ text bytes.Buffer }

func (b *limitedBuffer) Write(p []byte) (int, error) {
	const limit = 64 << 10
	if b.text.Len()+len(p) > limit {
		return 0, io.ErrShortWrite
	}
	return b.text.Write(p)
}
