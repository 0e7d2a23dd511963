package main

import (
	"strings"
	"testing"
)

func TestShowAUserWithAKey(t *testing.T) {
	sh := newShell(t)
	sh.startHub()
	atHub := func(line string) string { return sh.run(line + " --socket hub") }
	atHub("portal create team --namespace data --umask 002 --protocols smb,nfs")
	atHub("portal create mounts --namespace data --protocols nfs")
	atHub("portal create closed --namespace data")
	atHub("group create ml --role operator:data")
	atHub("user create carol --group ml --portals team,mounts --read-only")
	sh.fails("key create --owner carol --socket hub", "has no uid")
	sh.fails("key create --owner dave --socket hub", `"dave" does not exist`)
	atHub("user update carol --uid 1002 --gids 100,2000")
	sh.fails("key create --owner carol --uid 0 --socket hub", "leave out --uid")
	atHub("key create --owner carol --name laptop")
	atHub("key create --name other")
	atHub("token create ci --user carol")

	shown := atHub("user show carol")
	for text, want := range map[string]bool{
		"active, read-only": true, "operator:data": true, "team, read-only, over smb\n": true, " laptop": true, "ci, until": true,
		"mounts": false, "closed": false, "other": false,
	} {
		if strings.Contains(shown, text) != want {
			t.Errorf("%q should appear: %v\n%s", text, want, shown)
		}
	}
	sh.prints("user show carol --json --socket hub", `"laptop"`)
	sh.prints("key list --socket hub", "carol")
	sh.prints("portal list --socket hub", "umask=002")
	atHub("user update carol --read-write")
	sh.prints("user show carol --socket hub", "team, read-write")
	atHub("user remove carol")
	if keys := atHub("key list"); strings.Contains(keys, "laptop") {
		t.Errorf("the key outlives its owner:\n%s", keys)
	}
}
