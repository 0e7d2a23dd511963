package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/internal/testenv"
)

// importShell is a hub that may import the directory "nas". Each of files has its name as content, unless it is called "empty".
func importShell(t *testing.T, files ...string) (sh shell, nas string) {
	sh = newShell(t)
	nas = sh.dir + "/nas"
	for _, name := range files {
		sh.putAtSource(name)
	}
	sh.write("hub.toml", "[hub]\ndata = '~/hub'\nlisten = '%s'\nimport_dirs = ['%s']\n", sh.addr(), nas)
	sh.start("hub hub.toml").await("ready\n")
	sh.env = append(sh.env, "SPOKEFS_SOCKET=hub")
	sh.run("namespace create data")
	return sh, nas
}

func (s shell) putAtSource(name string) {
	full := filepath.Join(s.dir, "nas", name)
	must(s.t, os.MkdirAll(filepath.Dir(full), 0o755))
	content := name
	if filepath.Base(name) == "empty" {
		content = ""
	}
	must(s.t, os.WriteFile(full, []byte(content), 0o644))
	must(s.t, os.Chtimes(full, time.Time{}, time.Unix(1e9, 0)))
}

func TestFinishNamesWhatTheSourceHasDeletedSinceItsMigration(t *testing.T) {
	sh, nas := importShell(t, "table/monday", "table/empty", "table/stays", "draft/a", "draft/sub/empty", "edited", "old.tmp", ".snapshots/1/f")
	must(t, os.Symlink("monday", nas+"/table/link"))
	must(t, os.Mkdir(nas+"/hollow", 0o755))
	line := "import " + nas + " data:/in"
	sh.run(line + " --migrate --wait")
	sh.write("own", "mine")
	sh.write("nothing", "")
	for _, own := range []string{"cp own data:/in/edited", "cp own data:/in/table/own", "cp nothing data:/in/marker", "mkdir data:/in/mine"} {
		sh.run(own)
	}
	for _, name := range []string{"table/monday", "table/empty", "table/link", "edited", "old.tmp", "hollow"} {
		must(t, os.Remove(nas+"/"+name))
	}
	must(t, os.Rename(nas+"/draft", nas+"/final"))

	leftovers := []string{"/in/draft/", "/in/hollow/", "/in/table/empty", "/in/table/link", "/in/table/monday"}
	sh.fails(line+" --finish --exclude *.tmp", `5 paths since they were migrated: ["`+strings.Join(leftovers, `" "`)+`"]`)
	for _, path := range leftovers {
		sh.run("rm -r data:" + path)
	}
	sh.says(line+" --finish", `own snapshots were not imported: ".snapshots/"`)
	sh.says("cat data:/in/final/a", "draft/a")
}

func TestFinishOfAnImportThatHasNotMigratedLeavesTheSourcesTree(t *testing.T) {
	sh, nas := importShell(t, "draft/a", "draft/empty")
	sh.run("import " + nas + " data:/in")
	must(t, os.Rename(nas+"/draft", nas+"/final"))
	sh.run("import " + nas + " data:/in --finish")
	if got := sh.run("ls data:/in"); strings.TrimSuffix(got, "/") != "final" {
		t.Errorf("the directory has %q", got)
	}
}

func TestFinishDoesNotBringARemovedDirectoryBack(t *testing.T) {
	sh, nas := importShell(t, "f")
	sh.run("import " + nas + " data:/in --migrate --wait")
	sh.run("rm -r data:/in")
	sh.fails("import "+nas+" data:/in --finish", "was renamed or removed")
	sh.run("import " + nas + " data:/in --finish --force")
	sh.says("ls data", "")
}

func TestFinishSaysHowToGoOnAfterARestore(t *testing.T) {
	sh, nas := importShell(t, "kept", "deleted")
	command := "import " + nas + " data:/in"
	for _, line := range []string{
		command + " --migrate --wait", "snapshot create data good", "rm -r data:/in", "snapshot restore data:/in good",
	} {
		sh.run(line)
	}
	must(t, os.Remove(nas+"/deleted"))
	sh.fails(command+" --finish", "first import again without --finish")
	sh.run(command + " --wait")
	sh.fails(command+" --finish", `["/in/deleted"]`)
	sh.run("rm data:/in/deleted")
	sh.says(command+" --finish", "the import has ended")
	sh.says("cat data:/in/kept", "kept")
}

func TestFinishFollowsARenamedDirectory(t *testing.T) {
	testenv.Long(t)
	needsFUSE(t)
	sh, nas := importShell(t, "weeded", "kept", "sub/deleted")
	sh.run("mount data mnt --data hub")
	sh.run("import " + nas + " data:/staging --migrate --wait")
	must(t, os.Remove(sh.dir+"/mnt/staging/weeded"))
	must(t, os.Rename(sh.dir+"/mnt/staging", sh.dir+"/mnt/final"))
	sh.run("mkdir data:/other")
	sh.putAtSource("late")
	must(t, os.Remove(nas+"/sub/deleted"))

	sh.fails("import "+nas+" data:/staging --finish", "name its new path")
	sh.fails("import "+nas+" data:/other --finish", "there is no import")
	sh.fails("import "+nas+" data:/final --finish", `["/final/sub/deleted"]`)
	sh.says("imports", "/final/")
	sh.fails("import "+nas+" data:/staging", "has followed its directory to data:/final/")
	sh.run("rm data:/final/sub/deleted")
	sh.says("import "+nas+" data:/final --finish", "the import has ended")
	sh.says("cat data:/final/late", "late")
	sh.fails("ls data:/final/weeded", "not exist")
	sh.fails("ls data:/staging", "not exist")
	sh.says("fsck", "clean")
}
