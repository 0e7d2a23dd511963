package mounts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"time"
)

// TellUmount makes umount(8) run the helper for a mount, if that is installed. Unless libmount has an entry for a mount, umount
// takes its type for plain "fuse", and looks for another helper. Only root can add one.
func TellUmount(ctx context.Context, portal, dir string) error {
	entries, _ := os.ReadFile("/run/mount/utab") // it does not exist before the first entry
	if _, err := os.Stat("/sbin/umount." + Type); err != nil || os.Geteuid() != 0 || strings.Contains(string(entries), "TARGET="+dir+" ") {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	add := exec.CommandContext(ctx, "mount", "--fake", "--internal-only", "--no-canonicalize", "-t", Type, "-o", "x-spokefs",
		"--source", "spokefs:"+portal, "--target", dir)
	if out, err := add.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s", err, out)
	}
	return nil
}

// UnmountRequest is what umount(8) asks of the helper.
type UnmountRequest struct {
	Dir string
	// Namespace is the file of the mount namespace that Dir is in; empty for the helper's own.
	Namespace string
	// Hurried means -l or -f, with which people get rid of a mount that does not answer.
	Hurried bool
	// Flags make umount(8) do the same without the helper.
	Flags []string
}

// ParseUnmountArgs parses "DIR [-flnrv] [-t TYPE] [-N NAMESPACE]".
func ParseUnmountArgs(args []string) (UnmountRequest, error) {
	r := UnmountRequest{Flags: []string{"-i"}}
	var positional []string
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case (arg == "-t" || arg == "-N") && i+1 < len(args):
			if i++; arg == "-N" {
				r.Namespace, r.Flags = args[i], append(r.Flags, arg, args[i])
			}
		case !strings.HasPrefix(arg, "-"):
			positional = append(positional, arg)
		case arg != "-" && strings.Trim(arg[1:], "flnrv") == "":
			r.Hurried, r.Flags = r.Hurried || strings.ContainsAny(arg, "fl"), append(r.Flags, arg)
		default:
			return r, fmt.Errorf("the flag %s is not supported", arg)
		}
	}
	if len(positional) != 1 {
		return r, errors.New("usage: umount." + Type + " DIR [-flnrv] [-N NAMESPACE]")
	}
	r.Dir = positional[0]
	return r, nil
}
