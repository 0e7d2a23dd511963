package main

import (
	"os"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
	"github.com/spokefs/spokefs/protocols/fuse"
)

func TestSIGHUPReloadsTheConfig(t *testing.T) {
	testenv.Long(t)
	if err := fuse.Available(); err != nil {
		harness.Lacking(t, err)
	}
	sh := newShell(t)
	sh.startHub()
	spoke := sh.startSpoke("fuse = [{portal = 'data', dir = '~/old'}]")
	sh.write("old/file", "content")
	reload := func(text, wantLogged string) {
		t.Helper()
		sh.write("spoke.toml", "[spoke]\ndata = 'spoke'\n%s", text)
		must(t, spoke.cmd.Process.Signal(syscall.SIGHUP))
		spoke.await(wantLogged)
	}
	mounted := func(dir string) bool {
		content, _ := os.ReadFile(sh.dir + "/" + dir + "/file")
		return string(content) == "content"
	}

	reload("cache = 10GiB", `msg="config not reloaded; the old settings stay in effect" err="`+sh.dir+"/spoke.toml:3: spoke.cache")
	if !mounted("old") {
		t.Error("a bad file ended the mount")
	}
	sh.prints("status --socket spoke", "PROBLEM: the last reload of the config file failed")
	reload("journal = '1GiB'\nfuse = [{portal = 'data', dir = '~/new'}]", `msg="config reloaded" applied=[spoke.fuse]`)
	spoke.await(`msg="changed settings need a restart" keys=[spoke.journal]`)
	sh.prints("status --socket spoke", "no problems")
	if mounted("old") || !mounted("new") {
		t.Errorf("after the mount was moved: old %v, new %v", mounted("old"), mounted("new"))
	}
	reload("fuse = [{portal = 'data', dir = '~/new'}, {portal = 'typo', dir = '~/other'}]", "spoke.fuse: portal typo")
	if !mounted("new") {
		t.Error("a mount that failed ended another")
	}
	must(t, spoke.stop(syscall.SIGTERM))
}
