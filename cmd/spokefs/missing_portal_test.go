package main

import (
	"os"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestASpokeStartsWithoutItsBrokenPortals(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	sh.startHub()
	sh.run("portal create team --namespace data --path /team --socket hub")
	sh.run("portal create set --namespace data --socket hub")
	spoke := sh.startSpoke(`fuse = [{portal = 'gone', dir = '~/gone'}, {portal = 'team', dir = '~/team'},
		{portal = 'set', dir = '~/set', no_open = true}, {portal = 'data', dir = '~/data'}]`)
	for _, problem := range []string{`/gone": portal gone`, `/team": portal team`, "created with --read-only"} {
		sh.prints("status --socket spoke", problem)
	}

	must(t, os.Mkdir(sh.dir+"/data/team", 0o755))
	sh.write("data/team/file", "content")
	sh.run("portal create gone --namespace data --path /team --socket hub")
	sh.run("portal remove set --socket hub")
	sh.run("portal create set --namespace data --path /team --read-only --socket hub")
	for _, dir := range []string{"gone", "team", "set"} {
		harness.Eventually(t, dir+" is mounted", func() error {
			_, err := os.Stat(sh.dir + "/" + dir + "/file")
			return err
		})
	}
	sh.prints("status --socket spoke", "no problems")
	must(t, spoke.stop(syscall.SIGTERM))

	sh.fails("mount typo mnt --data spoke", "portal typo")
	sh.write("spoke.toml", "[spoke]\ndata = 'spoke'\nfuse = [{portal = 'data', dir = '~/spoke.toml'}]")
	sh.fails("spoke run spoke.toml", "is not a directory")
}
