// Package mountinfo parses the kernel's table of mounts, as /proc/self/mountinfo has it.
package mountinfo

import "strings"

// Mount is one line of the table.
type Mount struct {
	Device  string   // major:minor
	Root    string   // the directory of the file system that it shows
	Dir     string   // where it is mounted
	Flags   []string // of the mount, such as "ro" and "nosuid"
	Type    string
	Source  string
	Options string // of the file system
}

var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`)

// Parse returns the mounts of a table, oldest first. It skips a malformed line, so that one odd mount of another
// program cannot hide ours.
func Parse(table string) (all []Mount) {
	for line := range strings.Lines(table) {
		before, after, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " - ")
		head, tail := strings.Split(before, " "), strings.Split(after, " ")
		if len(head) < 6 || len(tail) < 3 {
			continue
		}
		all = append(all, Mount{
			Device: head[2], Root: unescape.Replace(head[3]), Dir: unescape.Replace(head[4]), Flags: strings.Split(head[5], ","),
			Type: tail[0], Source: unescape.Replace(tail[1]), Options: tail[2],
		})
	}
	return all
}
