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

	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/storage/disk"
)

// A data folder belongs to one process at a time, by the lock on its file LOCK. A killed process may
// keep it for ever: if one of its threads waits for an answer of its own FUSE mount, the kernel does
// not end it. So each process writes into that file who it is and what it has mounted, and the next one
// ends those mounts.

// owner is what the file says (docs/formats/lock.md).
type owner struct {
	PID     int          `json:"pid"`
	Started uint64       `json:"started"` // ticks since boot: a PID is used again
	Mounts  []fuse.Place `json:"mounts"`
}

// lockFile is the file that is locked.
const lockFile = "LOCK"

// claimTime is how long a killed process may take to end once nothing holds it up: its memory has to
// be freed.
const claimTime = 30 * time.Second

// claim opens a node's data folder for this process alone (D60), if it is fit to be one.
func claim(path string, log *slog.Logger) (host.DataDir, error) {
	dir, err := disk.OS(path)
	if err == nil {
		err = checkFolder(path, log)
	}
	if err != nil {
		return host.DataDir{}, err
	}
	lock, err := dir.Lock(lockFile)
	if errors.Is(err, disk.ErrLocked) {
		lock, err = takeOver(dir, log)
	}
	if err != nil {
		return host.DataDir{}, err
	}
	// Who had the folder has ended: what it mounted is dead.
	if err := endMounts(readOwner(dir), log); err != nil {
		log.Warn("a dead mount is left", "err", err)
	}
	id, err := lockID(path)
	if err = cmp.Or(err, RecordMounts(dir, nil)); err != nil {
		return host.DataDir{}, errors.Join(err, lock.Close())
	}
	return host.DataDir{Dir: dir, LockID: id, Unlock: lock.Close}, nil
}

// takeOver gets the lock of a folder from a process that was killed and cannot end.
func takeOver(dir disk.Dir, log *slog.Logger) (io.Closer, error) {
	o := readOwner(dir)
	if !killed("/proc", o.PID, o.Started) {
		return nil, fmt.Errorf("%s is in use by another spokefs process", dir.Path())
	}
	if err := endMounts(o, log); err != nil {
		return nil, fmt.Errorf("process %d was killed, but waits for its own mount: %w", o.PID, err)
	}
	for end := time.Now().Add(claimTime); ; time.Sleep(10 * time.Millisecond) {
		lock, err := dir.Lock(lockFile)
		if !errors.Is(err, disk.ErrLocked) {
			return lock, err
		}
		if time.Now().After(end) {
			return nil, fmt.Errorf("process %d was killed, but does not end and keeps %s", o.PID, dir.Path())
		}
	}
}

// Reclaim ends the mounts of a killed process that had a data folder. claim does it, too; this is
// for who opens other folders of that process first.
func Reclaim(path string, log *slog.Logger) error {
	if _, err := os.Stat(path); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	dir, err := disk.OS(path)
	if err != nil {
		return err
	}
	if o := readOwner(dir); killed("/proc", o.PID, o.Started) {
		return endMounts(o, log)
	}
	return nil
}

func endMounts(o owner, log *slog.Logger) error {
	if len(o.Mounts) == 0 {
		return nil
	}
	log.Info("an earlier process was killed; its mounts are taken away", "pid", o.PID, "mounts", o.Mounts)
	return fuse.End(o.Mounts)
}

// readOwner reads who has a folder, or had it last; a zero one if that cannot be read.
func readOwner(dir disk.Dir) owner {
	var o owner
	if p, err := disk.ReadFile(dir, lockFile); err != nil || json.Unmarshal(p, &o) != nil {
		return owner{}
	}
	return o
}

// RecordMounts writes that this process has the folder, and these mounts. It is not synced: no mount
// outlives the machine.
func RecordMounts(dir disk.Dir, mounts []fuse.Place) error {
	self, err := readThread("/proc/self/stat")
	if err != nil {
		return err
	}
	p, err := json.Marshal(owner{PID: os.Getpid(), Started: self.started, Mounts: mounts})
	if err != nil {
		return err
	}
	f, err := dir.Open(lockFile, disk.ReadWrite)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(p, 0)
	return errors.Join(err, f.Truncate(int64(len(p))), f.Close())
}

// killed says whether a process is there and will never do anything again: each of its threads has
// ended, is ending, or is to be killed as soon as the kernel lets it. It reads nothing that waits for
// the process's memory, as its command line does.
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
		return false // another process, later
	}
	for _, e := range list {
		t, err := readThread(filepath.Join(tasks, e.Name(), "stat"))
		if err != nil && !errors.Is(err, os.ErrNotExist) && !errors.Is(err, unix.ESRCH) || err == nil && !t.over {
			return false
		}
	}
	return true
}

// thread is what the kernel says of one.
type thread struct {
	over    bool // ended, ending, or to be killed
	started uint64
}

// Of a thread's flags: it is ending.
const exiting = 0x4

// readThread reads a stat file of /proc.
func readThread(path string) (thread, error) {
	p, err := os.ReadFile(path)
	if err != nil {
		return thread{}, err
	}
	// The name, in brackets, may have anything in it. The state is field 3.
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
		over:    ended || number(9)&exiting != 0 || number(31)&(1<<(unix.SIGKILL-1)) != 0,
		started: number(22),
	}, nil
}
