package mounts

import (
	"errors"
	"fmt"
	"strings"
)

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
