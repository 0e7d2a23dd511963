package smb

import (
	"fmt"
	"strings"
)

// Samba checks a user when a client connects to a share, and never again. So each such connection leaves an empty
// file, whose name says which process serves it, under which plan, on which mount and for whom.

// markScript leaves the file. It is a script because Samba escapes the shell's syntax in a command.
const (
	markFile   = home + "/mark"
	markScript = `: >"` + connectionsDir + `/$1.$(id -u)"` + "\n"
)

// markCommand returns the command for a share. Samba runs it as the user, and replaces %d by its process.
func markCommand(generation, mount int) string {
	return fmt.Sprintf("/bin/sh %s %%d.%d.%d", markFile, generation, mount)
}

// connection is the name of such a file.
type connection struct {
	pid, generation int
	access
}

// access is one user's use of one mount.
type access struct {
	mount int
	uid   uint32
}

func parseConnection(name string) (c connection, ok bool) {
	_, err := fmt.Sscanf(strings.ReplaceAll(name, ".", " "), "%d %d %d %d", &c.pid, &c.generation, &c.mount, &c.uid)
	return c, err == nil && c.pid > 1
}

// rights knows since which plan each access has been allowed on its present terms.
type rights map[access]right

type right struct {
	terms string // the user's names, groups and passwords, and whether the share is read-only
	since int
}

// next returns the rights under a new plan.
func (old rights) next(p plan, generation int) rights {
	accounts, all := p.terms(), rights{}
	for _, s := range p.shares {
		for _, uid := range s.uids {
			key, terms := access{s.mount, uid}, fmt.Sprint(accounts[uid], s.readOnly)
			if all[key] = old[key]; all[key].terms != terms {
				all[key] = right{terms, generation}
			}
		}
	}
	return all
}

// allow reports whether a connection may go on.
func (all rights) allow(c connection) bool {
	r, ok := all[c.access]
	return ok && c.generation >= r.since
}
