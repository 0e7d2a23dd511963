package mounts

import (
	"slices"
	"strings"
	"testing"
)

func TestParseUnmountArgs(t *testing.T) {
	for line, want := range map[string]UnmountRequest{
		"/m":                          {Flags: []string{"-i"}},
		"/m -n -v -r -t fuse.spokefs": {Flags: []string{"-i", "-n", "-v", "-r"}},
		"/m -l":                       {Flags: []string{"-i", "-l"}, Hurried: true},
		"/m -f":                       {Flags: []string{"-i", "-f"}, Hurried: true},
		"/m -N /proc/7/fd/4":          {Flags: []string{"-i", "-N", "/proc/7/fd/4"}, Namespace: "/proc/7/fd/4"},
	} {
		r, err := ParseUnmountArgs(strings.Fields(line))
		if err != nil || r.Dir != "/m" || r.Hurried != want.Hurried || r.Namespace != want.Namespace || !slices.Equal(r.Flags, want.Flags) {
			t.Errorf("%s: %+v, %v", line, r, err)
		}
	}
	for _, line := range []string{"", "/m /n", "/m -a", "/m -N", "/m -"} {
		if _, err := ParseUnmountArgs(strings.Fields(line)); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}
