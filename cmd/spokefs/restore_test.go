package main

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestANewNamespaceHasAWayBack(t *testing.T) {
	sh := newShellAtHub(t)
	sh.says("status", "no snapshots are scheduled in data;")
	sh.says("namespace create fresh", "'spokefs snapshot schedule fresh --never' turns that off")
	if got := sh.json("snapshot schedule fresh"); got != `[{"every_ns":3600000000000,"keep":24}]` {
		t.Error(got)
	}
	sh.says("status --check", "no snapshots are scheduled in data;")
}

func TestScheduledSnapshotsHinderNeitherResidencyNorRemoval(t *testing.T) {
	testenv.Long(t)
	sh := newShellAtHub(t)
	sh.startSpoke("")
	sh.run("snapshot schedule data --keep 1h=24")
	sh.prints("snapshot list", "schedule")
	taken := strings.Fields(strings.Split(sh.run("snapshot list"), "\n")[1])[0]
	sh.run("rm data:/file")
	sh.says("cat data:/.snapshot/"+taken+"/file --socket spoke", "content")
	sh.run("residency set data --hub-only")
	sh.prints("residency show data", "purged")
	sh.fails("cat data:/.snapshot/"+taken+"/file --socket spoke", "portal data")
	sh.run("snapshot restore data:/file " + taken)
	sh.says("cat data:/file", "content")
	sh.says("namespace remove data --force --purge", "were deleted from the bucket")
}

func TestARemovedDirectoryComesBackFromItsOwnSnapshot(t *testing.T) {
	sh := newShellAtHub(t)
	sh.startSpoke("")
	sh.run("mkdir data:/sets/imagenet/train")
	sh.run("set-access data:/sets/imagenet --owner 7:8 --mode 750")
	sh.run("cp file data:/sets/imagenet/train/1")
	sh.run("snapshot create data:/sets/imagenet v3")
	for _, at := range []string{" --socket hub", " --socket spoke"} {
		sh.run("rm -r data:/sets")
		sh.says("history data:/sets/imagenet/train/1"+at, "v3")
		sh.says("snapshot restore data:/sets/imagenet/train/1 v3"+at, `"/sets" lies above the snapshot`)
		sh.says("cat data:/sets/imagenet/train/1", "content")
		sh.says("ls -l data:/sets", "drwxr-x---  3  7  8")

		sh.run("rm -r data:/sets/imagenet/train") // the directory is now another one than the snapshot's
		sh.run("snapshot restore data:/sets/imagenet v3" + at)
		sh.says("cat data:/sets/imagenet/train/1", "content")
	}
	sh.fails("snapshot restore data:/file v3", "not exist")
}

func TestPortalsAndQuotasComeBackWithTheirDirectory(t *testing.T) {
	sh := newShellAtHub(t)
	for _, line := range []string{
		"mkdir data:/all/team", "cp file data:/all/team/f", "portal create team --path data:/all/team",
		"portal create view --path data:/all/team --read-only",
		"quota set data:/all/team --bytes 3MiB --files 77", "quota set data:/all --bytes 5B", "snapshot create data good", "rm -r data:/all",
	} {
		sh.run(line)
	}
	sh.prints("ls team:/", "that it exports is missing")
	sh.says("history team:/f", "good")
	sh.fails("snapshot restore view:/ good", "read-only")
	sh.says("snapshot restore team:/ good", "")
	sh.says("cat team:/f", "content")
	got := strings.Join(strings.Fields(sh.run("quota list")), " ")
	if !strings.Contains(got, "/all 0 B 5 B 1 -") || !strings.Contains(got, "/all/team 7 B 3.0 MiB 2 77") {
		t.Error(got)
	}
	sh.says("fsck", "clean")

	sh.startSpoke("")
	sh.run("rm -r data:/all/team")
	sh.run("quota remove data:/all")
	sh.run("snapshot restore data:/all/team good --socket spoke")
	if got := strings.Join(strings.Fields(sh.run("quota list")), " "); !strings.Contains(got, "/all/team 7 B 3.0 MiB 2 77") {
		t.Error("after a restore at a spoke:", got)
	}
}

func TestARestoreCanBeUndone(t *testing.T) {
	sh := newShellAtHub(t)
	sh.write("edit", "an hour of work")
	for _, line := range []string{"mkdir data:/team", "portal create team --path data:/team", "cp file team:/code", "cp file team:/labels"} {
		sh.run(line)
	}
	sh.startSpoke("") // only now, so that it has the portal from its start
	undoCommand := regexp.MustCompile(`to bring them back, run: spokefs (snapshot restore \S+ undo-restore_\S+)`)
	for i, c := range []struct{ restore, replaced string }{
		{"data:/team %d --socket hub", `"/team/code"`},
		{"team:/ %d --socket spoke", `"/code"`},
		{"team:/code %d --socket spoke", `"/code"`},
	} {
		for _, line := range []string{
			"cp file team:/code", "cp file team:/labels", "set-access team:/ --owner 0 --mode 755", fmt.Sprint("snapshot create data ", i),
			"cp edit team:/code", "rm team:/labels", "set-access team:/ --owner 0 --mode 700",
		} {
			sh.run(line)
		}
		out, err := sh.typing("", "snapshot restore "+fmt.Sprintf(c.restore, i))
		undo := undoCommand.FindStringSubmatch(out)
		if err != nil || undo == nil || !strings.Contains(out, "replaces newer versions of these: "+c.replaced+"\n") {
			t.Fatalf("%s: %q, %v", c.restore, out, err)
		}
		sh.says("cat team:/code", "content")
		sh.says("ls -l data:/", "drwx------") // a restore gives no access back
		sh.run(undo[1])
		sh.says("cat team:/code", "an hour of work")
	}
	sh.says("snapshot restore team:/labels 0", "") // it replaces nothing
	sh.run("mkdir team:/volume")
	sh.run("snapshot restore team:/ 0 --to team:/volume")
	if list := sh.run("snapshot list"); strings.Count(list, "  restore") != 6 {
		t.Error(list)
	}
}

func TestRestoresOfSingleFilesShareAnUndoSnapshot(t *testing.T) {
	sh := newShellAtHub(t)
	sh.write("edit", "an hour of work")
	sh.write("later", "more work")
	for _, line := range []string{
		"cp file data:/a", "cp file data:/b", "cp file data:/c", "snapshot create data good", "cp edit data:/a", "cp edit data:/b",
		"snapshot restore data:/a good", "cp later data:/c",
	} {
		sh.run(line)
	}
	undoSnapshot := regexp.MustCompile(`undo-restore_\S+`)
	for _, c := range []struct {
		file, content string
		snapshots     int
	}{{"b", "an hour of work", 1}, {"c", "more work", 2}} {
		out, err := sh.typing("", "snapshot restore data:/"+c.file+" good")
		if list := sh.run("snapshot list"); err != nil || strings.Count(list, "  restore") != c.snapshots {
			t.Fatalf("after the restore of %s: %v\n%s", c.file, err, list)
		}
		sh.says("cat data:/.snapshot/"+undoSnapshot.FindString(out)+"/"+c.file, c.content)
	}
}

func TestRemovingANamespaceWithFilesTakesAFlagOfItsOwn(t *testing.T) {
	sh := newShellAtHub(t)
	sh.fails("namespace remove data", "--force")
	sh.fails("namespace remove data --force", "--with-files")
	sh.run("snapshot create data last")
	sh.run("rm data:/file")
	sh.fails("namespace remove data --force", "snapshot last has files")
	sh.says("cat data:/.snapshot/last/file", "content")
	sh.says("namespace remove data --force --with-files", "stay in the bucket")
	sh.run("namespace create empty")
	sh.run("snapshot create empty nothing")
	sh.says("namespace remove empty --force", "removed namespace empty")
}

func TestARestoreNeedsRoomOnlyForItsResult(t *testing.T) {
	sh := newShellAtHub(t)
	sh.write("large", "%040000d", 1)
	for _, line := range []string{
		"mkdir data:/d", "cp large data:/d/a", "cp file data:/d/b", "cp large data:/d/same", "snapshot create data old",
		"cp file data:/d/a", "cp large data:/d/b", "quota set data:/d --bytes 80007B --files 4",
		"snapshot restore data:/d old",
	} {
		sh.run(line)
	}
	sh.says("cat data:/d/a", "0001")
	sh.says("cat data:/d/b", "content")

	sh.run("rm data:/d/same")
	sh.run("quota set data:/d --bytes 50000B")
	sh.fails("snapshot restore data:/d old", "/d/same")
	sh.says("cat data:/d/a", "0001")
}

func TestARestoreWaitsForRoomThatASpokeHasReserved(t *testing.T) {
	testenv.Long(t)
	sh := newShellAtHub(t)
	sh.startSpoke("")
	sh.write("large", "%0400000d", 1)
	for _, line := range []string{
		"mkdir data:/d", "cp large data:/d/a", "snapshot create data old", "rm data:/d/a", "quota set data:/d --bytes 410000B",
		"cp file data:/d/small --socket spoke", "snapshot restore data:/d/a old",
	} {
		sh.run(line)
	}
	sh.says("cat data:/d/a", "0001")
}

func TestTheHistoryOfARootLeadsToItsRestore(t *testing.T) {
	sh := newShellAtHub(t)
	sh.run("snapshot create data good")
	sh.run("rm data:/file")
	sh.says("history data", "good")
	sh.run("snapshot restore data good")
	sh.says("cat data:/file", "content")
}

func TestAFileComesBackAfterItsDirectoryWasRenamed(t *testing.T) {
	testenv.Long(t)
	needsFUSE(t)
	sh := newShellAtHub(t)
	for _, line := range []string{
		"mkdir data:/draft/sub", "cp file data:/draft/sub/f", "snapshot create data good", "mount data mnt --data hub",
	} {
		sh.run(line)
	}
	must(t, os.Rename(sh.dir+"/mnt/draft", sh.dir+"/mnt/final"))
	must(t, os.RemoveAll(sh.dir+"/mnt/final/sub"))
	sh.says("history data:/final/sub/f", "good")
	sh.run("snapshot restore data:/final/sub/f good")
	sh.says("cat data:/final/sub/f", "content")
	sh.fails("ls data:/draft", "not exist")
}

func TestAMountComesBackWithItsDirectory(t *testing.T) {
	testenv.Long(t)
	needsFUSE(t)
	sh := newShellAtHub(t)
	sh.run("mkdir data:/team")
	sh.run("cp file data:/team/f")
	sh.run("portal create team --path data:/team")
	sh.run("snapshot create data good")
	sh.startSpoke("[[spoke.fuse]]\nportal = 'team'\ndir = '~/mnt'\n")
	reads := func(want error) {
		t.Helper()
		harness.Eventually(t, fmt.Sprint("a read ends with ", want), func() error {
			text, err := os.ReadFile(sh.dir + "/mnt/f")
			if !errors.Is(err, want) || err == nil && string(text) != "content" {
				return fmt.Errorf("%q, %v", text, err)
			}
			return nil
		})
	}
	for _, restore := range []string{"snapshot restore data:/team good", "snapshot restore mnt/ good --socket spoke"} {
		reads(nil)
		sh.run("rm -r data:/team")
		reads(syscall.ESTALE)
		sh.prints("status --socket spoke", "answers ESTALE")
		sh.prints("status", "SpokefsMountRefuses")
		sh.run(restore)
		sh.prints("status --socket spoke", "no problems")
		reads(nil)
		sh.write("mnt/new", "written")
		sh.says("cat data:/team/new", "written")
		sh.says("cat mnt/new --socket spoke", "written")
	}

	must(t, os.Remove(sh.dir+"/mnt/f"))
	inMount := sh.command("snapshot restore f good --socket " + sh.dir + "/spoke")
	inMount.Dir = sh.dir + "/mnt"
	if out, err := inMount.CombinedOutput(); err != nil {
		t.Fatalf("a removed name in the working directory: %v: %s", err, out)
	}
	reads(nil)
}

func TestACopyOfADataDirectoryLeavesTheOriginalsMountAlone(t *testing.T) {
	testenv.Long(t)
	needsFUSE(t)
	sh := newShellAtHub(t)
	sh.run("mount data mnt --data hub")
	must(t, os.Mkdir(sh.dir+"/copy", 0o700))
	lock, err := os.ReadFile(sh.dir + "/hub/LOCK")
	must(t, err)
	sh.write("copy/LOCK", "%s", lock)
	sh.write("copy.toml", "[hub]\ndata = '~/copy'\nlisten = '%s'\n", sh.addr())
	sh.start("hub copy.toml").await("ready\n")
	if text, err := os.ReadFile(sh.dir + "/mnt/file"); string(text) != "content" {
		t.Errorf("%q, %v", text, err)
	}
}

// newShellWithNFS returns a shell whose spoke serves the portal team at an address, and has the snapshot good.
func newShellWithNFS(t *testing.T) (_ shell, addr string) {
	sh := newShellAtHub(t)
	for _, line := range []string{"mkdir data:/team/sub", "portal create team --path data:/team", "snapshot create data good"} {
		sh.run(line)
	}
	addr = sh.addr()
	sh.startSpoke(fmt.Sprintf("nfs.listen = %q\n", addr))
	return sh, addr
}

func TestAnNFSMountComesBackWithItsDirectory(t *testing.T) {
	sh, addr := newShellWithNFS(t)
	client, err := nfsclient.DialAs(addr, "/team", 0, 0)
	must(t, err)
	defer client.Close()
	list := func() error {
		_, err := client.List("/")
		return err
	}
	must(t, list())
	for range 2 {
		sh.run("rm -r data:/team")
		if list() == nil {
			t.Fatal("the mount is not stale")
		}
		sh.says("status --socket spoke", "fail at 127.0.0.1 (1 clients in all)")
		sh.run("snapshot restore data:/team good --socket spoke")
		must(t, list())
		sh.says("status --socket spoke", "no problems")
	}

	sh.run("mkdir data:/other/marker")
	sh.run("portal update team --path data:/other")
	sh.prints("ls team:/ --socket spoke", "marker")
	if list() == nil {
		t.Error("the mount has followed its portal to another path")
	}
}

func TestAStaleNFSMountOfASubdirectoryIsReportedUntilItIsMountedAgain(t *testing.T) {
	sh, addr := newShellWithNFS(t)
	old, err := nfsclient.DialAs(addr, "/data/team/sub", 0, 0)
	must(t, err)
	defer old.Close()
	sh.prints("status --socket spoke", "no problems")
	sh.run("rm -r data:/team")
	for _, step := range []string{"status", "snapshot restore data:/team good --socket spoke"} {
		sh.run(step)
		if err := old.Write("f", strings.NewReader("text")); err == nil {
			t.Fatalf("the mount is not stale after %q", step)
		}
		sh.says("status --socket spoke", "fail at 127.0.0.1 (1 clients in all)")
	}
	sh.prints("status", "SpokefsMountRefuses")
	again, err := nfsclient.DialAs(addr, "/data/team/sub", 0, 0)
	must(t, err)
	again.Close()
	sh.says("status --socket spoke", "no problems")
}
