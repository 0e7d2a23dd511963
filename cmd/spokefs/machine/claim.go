package machine

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/storage/disk"
)

// One process at a time owns a data directory, by locking its file LOCK. A killed process may hold that lock forever:
// the kernel cannot end it while one of its threads waits for a reply from its own FUSE mount. So each process records
// its identity and its mounts in that file, and the next one aborts those mounts.

// owner is the content of the lock file (docs/internals/formats/lock.md).
type owner struct {
	PID     int          `json:"pid"`
	Started uint64       `json:"started"` // in clock ticks since boot, because PIDs are reused
	Mounts  []fuse.Place `json:"mounts"`
	Kept    []fuse.Place `json:"kept,omitempty"` // mounts that a keeper holds for the next process
	// Newest is the highest cluster version that the process supports. Release 0.6.0 leaves it out.
	Newest uint32 `json:"newest_cluster_version,omitempty"`
}

// runsElsewhere reports whether the owner is another process that still runs.
func (o owner) runsElsewhere() bool {
	leader, err := readThread(filepath.Join("/proc", strconv.Itoa(o.PID), "stat"))
	exists := err == nil && leader.started == o.Started
	return exists && o.PID != os.Getpid() && !killed("/proc", o.PID, o.Started)
}

// lockFile is the file that is locked, or a link to it (mark.go).
const lockFile = "LOCK"

// takeOverTimeout is how long a killed process may take to exit once nothing blocks it. Freeing its memory takes time.
const takeOverTimeout = 30 * time.Second

// claim checks a node's data directory and locks it, because two processes would corrupt each other's files.
func claim(path string, log *slog.Logger) (host.DataDir, error) {
	return claimUpTo(feature.Newest, path, log)
}

// claimUpTo is claim for a program whose newest cluster version is given.
func claimUpTo(newest uint32, path string, log *slog.Logger) (host.DataDir, error) {
	dir, err := disk.OS(path)
	if err == nil {
		err = checkDataDir(path, log)
	}
	if err != nil {
		return host.DataDir{}, err
	}
	lock, err := dir.Lock(lockName(dir))
	if errors.Is(err, disk.ErrLocked) {
		lock, err = takeOver(dir, log)
	}
	if err != nil {
		return host.DataDir{}, err
	}
	if err := checkMark(dir, newest); err != nil {
		return host.DataDir{}, errors.Join(err, lock.Close())
	}
	// The previous owner has exited, so its mounts are dead. If it runs all the same, this directory is a copy of its own.
	previous := readOwner(dir)
	if !previous.runsElsewhere() {
		if err := abortMounts(previous, log); err != nil {
			log.Warn("cannot remove a dead mount", "err", err)
		}
	}
	id, err := lockID(path)
	if err = cmp.Or(err, RecordMounts(dir, nil, nil)); err != nil {
		return host.DataDir{}, errors.Join(err, lock.Close())
	}
	return host.DataDir{
		Dir: dir, LockID: id, Unlock: lock.Close, Mark: (&marker{dir: dir}).mark, AfterOlderRelease: previous.Newest < newest,
	}, nil
}

// takeOver obtains the lock from a process that was killed but cannot exit.
func takeOver(dir disk.Dir, log *slog.Logger) (io.Closer, error) {
	o := readOwner(dir)
	if !killed("/proc", o.PID, o.Started) {
		return nil, fmt.Errorf("%s is in use by another spokefs process", dir.Path())
	}
	if err := abortMounts(o, log); err != nil {
		return nil, fmt.Errorf("process %d was killed, but waits for its own mount: %w", o.PID, err)
	}
	lock, err := awaitLock(dir)
	if errors.Is(err, disk.ErrLocked) && len(o.Kept) > 0 { // only now, because they are meant to outlive the process
		if err := abortMounts(owner{PID: o.PID, Mounts: o.Kept}, log); err != nil {
			return nil, fmt.Errorf("process %d was killed, but waits for its own mount: %w", o.PID, err)
		}
		lock, err = awaitLock(dir)
	}
	if errors.Is(err, disk.ErrLocked) {
		return nil, fmt.Errorf("process %d was killed, but has not exited and still locks %s", o.PID, dir.Path())
	}
	return lock, err
}

// awaitLock tries to lock a directory for takeOverTimeout.
func awaitLock(dir disk.Dir) (io.Closer, error) {
	for end := time.Now().Add(takeOverTimeout); ; time.Sleep(10 * time.Millisecond) {
		if lock, err := dir.Lock(lockName(dir)); !errors.Is(err, disk.ErrLocked) || time.Now().After(end) {
			return lock, err
		}
	}
}

// Reclaim aborts the mounts of a killed process that owned a data directory, without claiming the directory.
func Reclaim(path string, log *slog.Logger) error {
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	dir, err := disk.OS(path)
	if err != nil {
		return err
	}
	if o := readOwner(dir); killed("/proc", o.PID, o.Started) {
		return abortMounts(o, log)
	}
	return nil
}

func abortMounts(o owner, log *slog.Logger) error {
	if len(o.Mounts) == 0 {
		return nil
	}
	log.Info("removing the mounts of a killed process", "pid", o.PID, "mounts", o.Mounts)
	return fuse.End(o.Mounts)
}

// readOwner returns the current or last owner of a directory, or the zero owner if that cannot be read.
func readOwner(dir disk.Dir) owner {
	var o owner
	if p, err := disk.ReadFile(dir, lockName(dir)); err != nil || json.Unmarshal(p, &o) != nil {
		return owner{}
	}
	return o
}

// RecordMounts writes this process and its mounts into a directory's lock file. It does not sync, since no mount
// survives a reboot.
func RecordMounts(dir disk.Dir, mounts, kept []fuse.Place) error {
	self, err := readThread("/proc/self/stat")
	if err != nil {
		return err
	}
	p, err := json.Marshal(owner{PID: os.Getpid(), Started: self.started, Mounts: mounts, Kept: kept, Newest: feature.Newest})
	if err != nil {
		return err
	}
	f, err := dir.Open(lockName(dir), disk.ReadWrite)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(p, 0)
	return errors.Join(err, f.Truncate(int64(len(p))), f.Close())
}

// killed reports whether a process exists but will never run again: each of its threads has exited, is exiting, or has
// SIGKILL pending. It avoids files such as cmdline, whose reads can block on the process's memory.
func killed(proc string, pid int, started uint64) bool {
	if pid == 0 {
		return false
	}
	tasks := filepath.Join(proc, strconv.Itoa(pid), "task")
	list, err := os.ReadDir(tasks)
	if err != nil || len(list) == 0 {
		return false
	}
	if leader, err := readThread(filepath.Join(proc, strconv.Itoa(pid), "stat")); err != nil || leader.started != started {
		return false // the PID has been reused
	}
	for _, e := range list {
		t, err := readThread(filepath.Join(tasks, e.Name(), "stat"))
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ESRCH) || err == nil && !t.dying {
			return false
		}
	}
	return true
}

// thread holds fields of a thread's stat file.
type thread struct {
	dying   bool // exited, exiting, or with SIGKILL pending
	started uint64
}

// exiting is the kernel's PF_EXITING flag.
const exiting = 0x4

// readThread reads a stat file of /proc.
func readThread(path string) (thread, error) {
	p, err := os.ReadFile(path)
	if err != nil {
		return thread{}, err
	}
	// The name, in parentheses, may contain any character. The state is field 3.
	f := strings.Fields(string(p[strings.LastIndexByte(string(p), ')')+1:]))
	if len(f) < 29 {
		return thread{}, fmt.Errorf("%s: %d fields", path, len(f))
	}
	number := func(field int) uint64 {
		n, _ := strconv.ParseUint(f[field-3], 10, 64)
		return n
	}
	ended := f[0] == "Z" || f[0] == "X"
	return thread{
		dying:   ended || number(9)&exiting != 0 || number(31)&(1<<(unix.SIGKILL-1)) != 0,
		started: number(22),
	}, nil
}
