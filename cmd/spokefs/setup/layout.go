// Package setup prepares a machine to run a node: it writes the config file and the secrets that it names, checks
// what would make the first start fail, joins the hub, and hands the node to systemd if that is possible.
//
// It never replaces a file. A set-up that fails removes the files that it has written, so that it can be repeated.
package setup

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
)

// Role is the kind of a node.
type Role string

// The roles.
const (
	Hub   Role = "hub"
	Spoke Role = "spoke"
)

// Layout says where a node keeps its files. The paths are absolute.
type Layout struct {
	Role   Role
	Config string
	Data   string
}

// systemLayout is the layout of root, and of the packages' systemd units.
func systemLayout(r Role) Layout {
	return Layout{r, "/etc/spokefs/" + string(r) + ".toml", "/var/lib/spokefs/" + string(r)}
}

// DefaultLayout returns the system's directories for root, and the XDG directories for other users.
func DefaultLayout(r Role) Layout {
	home, err := os.UserHomeDir()
	if os.Geteuid() == 0 || err != nil {
		return systemLayout(r)
	}
	return Layout{
		Role:   r,
		Config: filepath.Join(cmp.Or(os.Getenv("XDG_CONFIG_HOME"), home+"/.config"), "spokefs", string(r)+".toml"),
		Data:   filepath.Join(cmp.Or(os.Getenv("XDG_STATE_HOME"), home+"/.local/state"), "spokefs", string(r)),
	}
}

// With returns l with the paths that are not empty.
func (l Layout) With(config, data string) Layout {
	return Layout{l.Role, cmp.Or(config, l.Config), cmp.Or(data, l.Data)}
}

// secretFile returns the path of a secret that belongs to the config file: hub.credentials beside hub.toml.
func (l Layout) secretFile(kind string) string {
	return strings.TrimSuffix(l.Config, ".toml") + "." + kind
}

// RunCommand returns the command that runs the node in the foreground.
func (l Layout) RunCommand() string { return Command(string(l.Role), "run", l.Config) }

// Command returns a spokefs command line that can be pasted into a shell.
func Command(args ...string) string {
	const plain = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-+=/.,:@"
	line := "spokefs"
	for _, arg := range args {
		if arg == "" || strings.Trim(arg, plain) != "" {
			arg = "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
		}
		line += " " + arg
	}
	return line
}
