package main

import (
	"os"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/internal/testenv"
)

// After a lost lock, each new file's writes are parked apart from its name.
func TestParkedContentReplacesTheEmptyFileThatItHasLeft(t *testing.T) {
	testenv.Long(t)
	sh := mountedShell(t)
	must(t, os.MkdirAll(sh.dir+"/mnt/.spokefs-parked/1-sub", 0o755))
	must(t, os.MkdirAll(sh.dir+"/mnt/run", 0o755))
	for _, empty := range []string{"run/in-place", ".spokefs-parked/2-named", ".spokefs-parked/1-sub/inside"} {
		sh.write("mnt/"+empty, "")
	}
	originals := map[string]string{"1-sub": "sub", "2-named": "named"}
	for name, original := range map[string]string{"3": "in-place", "4": "named", "5": "sub/inside"} {
		sh.write("mnt/.spokefs-parked/"+name, "content of %s", original)
		originals[name] = original
	}
	for name, original := range originals {
		must(t, unix.Setxattr(sh.dir+"/mnt/.spokefs-parked/"+name, "user.spokefs.parked.path", []byte("/run/"+original), 0))
	}
	_, err := unix.Getxattr(sh.dir+"/mnt", "user.spokefs.published", nil)
	must(t, err)

	sh.run("parked data:/run --put-back")
	for _, name := range []string{"in-place", "named", "sub/inside"} {
		sh.says("cat data:/run/"+name, "content of "+name)
	}
	sh.says("parked data", "nothing is parked")
}

func TestAParkedTreeGoesBackWholeOrNotAtAll(t *testing.T) {
	testenv.Long(t)
	sh := mountedShell(t)
	park := func(name, original string) string {
		path := sh.dir + "/mnt/.spokefs-parked/" + name
		must(t, unix.Setxattr(path, "user.spokefs.parked.path", []byte(original), 0))
		return path
	}
	must(t, os.MkdirAll(sh.dir+"/mnt/.spokefs-parked/1-run/logs", 0o750))
	must(t, os.Chown(park("1-run", "/target/run"), 7, 8))
	for name, original := range map[string]string{"2-shard": "/target/run/shard", "3-torn": "/target/run/torn", "4-f": "/target/f"} {
		sh.write("mnt/.spokefs-parked/"+name, "parked")
		park(name, original)
	}
	must(t, unix.Setxattr(park("3-torn", "/target/run/torn"), "user.spokefs.parked.incomplete", []byte("0-1"), 0))
	_, err := unix.Getxattr(sh.dir+"/mnt", "user.spokefs.published", nil)
	must(t, err)

	sh.fails("parked data:/target/ru --put-back", "no parked file belongs there")
	sh.fails("parked data:/target/run --put-back", "/target/run/torn is incomplete")
	sh.run("rm data:/.spokefs-parked/3-torn")
	sh.fails("parked data:/target --put-back", "nothing was put back")
	sh.fails("ls data:/target/run", "run")

	sh.says("parked mnt/target/run --put-back", "put back data:/target/run/shard")
	sh.says("cat data:/target/run/shard", "parked")
	sh.says("cat data:/target/f", "newest")
	var run unix.Stat_t
	must(t, unix.Stat(sh.dir+"/mnt/target/run/logs/..", &run))
	if run.Uid != 7 || run.Mode&0o777 != 0o750 {
		t.Errorf("the directory has owner %d and mode %o", run.Uid, run.Mode)
	}
	if left, _ := os.ReadDir(sh.dir + "/mnt/.spokefs-parked"); len(left) != 1 {
		t.Errorf("still parked: %v", left)
	}
}
