package mounts

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestParse(t *testing.T) {
	got := Parse(`40 22 0:57 / /mnt/my\040data rw,nosuid shared:9 master:1 - fuse.spokefs spokefs:main rw,user_id=0
41 22 0:58 / /no-source rw - tmpfs  rw
`)
	want := Table{{"0:57", "/mnt/my data", Type, "spokefs:main", "rw,user_id=0"}, {"0:58", "/no-source", "tmpfs", "", "rw"}}
	if !slices.Equal(got, want) {
		t.Errorf("%+v", got)
	}
}

func TestParseHelperArgs(t *testing.T) {
	for args, want := range map[string]string{
		"spokefs:main /mnt -o rw,_netdev,x-systemd.automount,data=/d,wait=5s -t fuse.spokefs": "/d 5s false false 0B false false} <nil>",
		"main /mnt -sf -o sync":                 "{main /mnt  1m0s false false 0B false true} <nil>",
		"main /mnt -o no_open,passthrough=2GiB": "{main /mnt  1m0s false true 2GiB false false} <nil>",
		"main /mnt -o stream":                   "{main /mnt  1m0s false false 0B true false} <nil>",
		"main /mnt -o passthrough=2":            "passthrough=2",
		"main /mnt -o sync":                     `"sync": not supported`,
		"main /mnt -o ro=1":                     "not supported",
		"main /mnt -o wait=5":                   "needs one of the units",
		"main /mnt -N /other/ns":                "-N is not supported",
		"main":                                  "usage:",
	} {
		if got := fmt.Sprint(ParseHelperArgs(strings.Fields(args))); !strings.Contains(got, want) {
			t.Errorf("%s: %s", args, got)
		}
	}
}

func TestTheHelperTakesRo(t *testing.T) {
	if r, err := ParseHelperArgs([]string{"main", "/mnt", "-o", "ro"}); err != nil || !r.ReadOnly {
		t.Errorf("%+v: %v", r, err)
	}
}
