package ftp

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// plain leaves out the setuid, setgid and sticky bits, which the library lists in a form that clients cannot parse.
func plain(i userfs.Info) os.FileInfo {
	i.Attr.Mode &= fabric.ModePerm
	return i
}

// Stat implements afero.Fs. A pattern passes for a directory, so that the library asks ReadDir for its matches.
func (d *driver) Stat(name string) (os.FileInfo, error) {
	info, err := d.fs.Stat(d.ctx, name)
	if d.isPattern(name, err) {
		info, err = d.fs.Stat(d.ctx, path.Dir(name))
	}
	return plain(info), d.reply(err)
}

// withOptions matches an argument such as "-la *.txt". The library takes off its options only if Stat fails for all of it.
var withOptions = regexp.MustCompile(`(?i)^-[al]\w* `)

// isPattern reports whether the path of a listing ends in wildcards. A file that has that very name comes first.
func (d *driver) isPattern(name string, lookup error) bool {
	lists, last := d.command() == "NLST" || d.command() == "LIST", path.Base(name)
	return lists && userfs.IsMissing(lookup) && strings.ContainsAny(last, "*?[") && !withOptions.MatchString(last)
}

// ReadDir implements ftpserver.ClientDriverExtensionFileList. It leaves out names with line breaks, which would be taken
// for further entries.
func (d *driver) ReadDir(name string) (all []os.FileInfo, err error) {
	defer d.conn.Hold()()
	entries, err := d.list(name)
	if d.isPattern(name, err) {
		entries, err = d.listMatches(name)
	}
	for _, e := range entries {
		if !strings.ContainsAny(e.Base, "\r\n") {
			all = append(all, plain(e))
		}
	}
	return all, d.reply(err)
}

func (d *driver) list(dir string) ([]userfs.Info, error) {
	if d.command() == "NLST" {
		return d.fs.ListNames(d.ctx, dir)
	}
	return d.fs.ListFollowing(d.ctx, dir)
}

// listMatches returns the entries that match the last element of a path, or NotExist.
func (d *driver) listMatches(name string) ([]userfs.Info, error) {
	entries, err := d.list(path.Dir(name))
	if err != nil {
		return nil, err
	}
	entries = slices.DeleteFunc(entries, func(e userfs.Info) bool { return !matches(path.Base(name), e.Base) })
	if len(entries) == 0 {
		return nil, fabric.NotExist
	}
	if d.command() == "NLST" { // the library joins each name to the path that was listed, which ends in the pattern
		for i := range entries {
			entries[i].Base = "../" + entries[i].Base
		}
	}
	return entries, nil
}

// matches matches a name as a shell does: only a dot matches the dot at its start, and [!a] means "not a".
func matches(pattern, name string) bool {
	ok, _ := path.Match(strings.ReplaceAll(pattern, "[!", "[^"), name) // a malformed pattern matches nothing
	return ok && (name[0] != '.' || pattern[0] == '.')
}
