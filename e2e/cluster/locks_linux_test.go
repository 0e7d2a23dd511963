package cluster

import (
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/system"
)

// A job that has lost its lock cannot undo the next holder's work, also not from a process that did not take the lock.
func TestAJobThatLostItsLockChangesNothing(t *testing.T) {
	k := startKept(t, system.Portal{})
	holder := startProgram(t, k.away)
	bystander := startProgram(t, k.away)
	rival := startProgram(t, k.home)
	holder.expect(`os.setpgid(0, 0); lock = os.open("lock", os.O_RDWR | os.O_CREAT); fcntl.flock(lock, fcntl.LOCK_EX)`, "ok")
	must(t, k.spoke.Signal(syscall.SIGSTOP))
	holder.send(`open("list", "w")`)
	rival.expect(`with open("lock") as l, open("list", "w") as f: fcntl.flock(l, fcntl.LOCK_EX); f.write("rival"); f.flush(); os.fsync(f)`, "ok")
	awaitFinding(t, k.world.Hub, "SpokefsNodeUnreachable")
	must(t, k.spoke.Signal(syscall.SIGCONT))
	if got := holder.result(); got != "EIO" {
		t.Errorf("the open that waited: %s", got)
	}
	holder.expect(`r = os.system("rm list 2>/dev/null") != 0`, "True")
	bystander.expect(`open("other", "w").close()`, "ok")
	k.expectAtHub("list", "rival")
	holder.expect(`fcntl.flock(lock, fcntl.LOCK_UN); os.remove("list")`, "ok")
}

func TestReadersLockOnAPortalThatBecameReadOnly(t *testing.T) {
	k := startKept(t, system.Portal{})
	reader := startProgram(t, k.away)
	reader.expect(
		`import sqlite3; db = sqlite3.connect("db"); db.executescript("create table t(x); insert into t values(7)"); db.close()`, "ok")
	must(t, k.world.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: "kept", Namespace: "main", Path: "/d", ReadOnly: true}))
	harness.Eventually(t, "the spoke refuses writes", func() error {
		if os.WriteFile(filepath.Join(k.away, "probe"), nil, 0o644) == nil {
			return syscall.EAGAIN
		}
		return nil
	})
	reader.expect(`r = sqlite3.connect("file:db?mode=ro", uri=True).execute("select x from t").fetchone()[0]`, "7")
	reader.expect(`f = open("db"); fcntl.flock(f, fcntl.LOCK_SH)`, "ok")
	reader.expect(`fcntl.flock(f, fcntl.LOCK_EX)`, "EROFS")
}

func TestASecondMountOfANodeCannotOpenAWALDatabase(t *testing.T) {
	k := startKept(t, system.Portal{})
	again := filepath.Join(k.world.Dir, "again")
	must(t, k.world.Hub.Mount(t.Context(), again))
	first, neighbour, second := startProgram(t, k.home), startProgram(t, k.home), startProgram(t, filepath.Join(again, "d"))
	const connect = `import sqlite3; db = sqlite3.connect("db"); `
	first.expect(connect+`db.executescript("pragma journal_mode=wal; create table t(x); insert into t values(1)")`, "ok")
	neighbour.expect(connect+`db.executescript("insert into t values(2)"); db.close()`, "ok")
	second.expect(`r = os.system("""python3 -c '`+connect+`db.executescript("insert into t values(100)")' 2>/dev/null""") != 0`, "True")
	if !k.world.Hub.Logged("refusing a SQLite database") {
		t.Error("the log lacks the reason")
	}
	first.expect(`db.executescript("insert into t values(4)"); db.close()`, "ok")
	second.expect(connect+`r = db.execute("select sum(x) from t").fetchone()[0]; db.close()`, "7")
}
