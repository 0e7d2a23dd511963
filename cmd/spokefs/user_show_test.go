package main

import (
	"strings"
	"testing"

	"github.com/spokefs/spokefs/internal/testenv"
)

func TestShowAUserWithAKey(t *testing.T) {
	testenv.Long(t)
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

func TestHomeDirectories(t *testing.T) {
	testenv.Long(t)
	sh := newShell(t)
	sh.startHub()
	atHub := func(line string) string { return sh.run(line + " --socket hub") }
	atHub("portal create homes --namespace data --path /")
	atHub("portal create later --namespace data --path /later")
	atHub("tenant create acme")
	sh.write("file", "content")
	atHub("cp file homes:/file")
	for name, home := range map[string]string{"ann": "homes:/staff/ann", "ben": "homes/staff/ben/", "cai": "/homes/staff/ann"} {
		atHub("user create " + name + " --uid 1001 --gids 100 --home " + home)
	}
	sh.prints("user show ben --socket hub", "/homes/staff/ben")
	atHub("user create dan --uid 1004 --home homes:/staff/ann")
	if got := atHub("ls -l homes:/staff"); strings.Count(got, "rwx------") != 2 || strings.Contains(got, "1004") {
		t.Errorf("the homes are:\n%s", got)
	}

	for flags, want := range map[string]string{
		"--home homes:/eve":                        "needs a uid",
		"--uid 5 --home none:/eve":                 "the user has no portal none",
		"--uid 5 --home homes:/eve --tenant acme":  "the user has no portal homes",
		"--uid 5 --home homes:/eve --portals data": "not among the user's portals",
		"--uid 5 --home homes/../eve":              "not a directory in a portal",
		"--uid 5 --home homes:/.spokefs/eve":       "not a directory in a portal",
		"--uid 5 --home homes:/eve --group none":   "does not exist",
		"--uid 5 --home later:/eve":                "first create the directory",
		"--uid 5 --home homes:/file":               "create the home /homes/file",
	} {
		if _, err := sh.try("user create eve " + flags + " --socket hub"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v", flags, err)
		}
	}
	if got := atHub("ls homes:/") + atHub("user list"); strings.Contains(got, "eve") {
		t.Errorf("a refused command has left something:\n%s", got)
	}

	atHub("portal remove homes")
	atHub("user update ann --disabled")
}
