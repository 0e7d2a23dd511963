package fuse

import (
	"bytes"
	"context"
	"os"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// This file finds out what requests do not say about their caller: its groups and its pending signals.

// callers turns the caller of a request into credentials. The groups that it uses are at most groupTime old.
type callers struct {
	*connection

	mu     sync.Mutex // guards groups; not held while /proc is read
	groups map[fuse.Caller]groups
}

// as returns the caller's view for a request on h.NodeId and on other inodes.
func (cs *callers) as(ctx context.Context, h *fuse.InHeader, others ...fabric.Ino) fabric.FS {
	return cs.portal.As(cs.cred(ctx, h, others...))
}

// asRoot returns the view for what the kernel has already permitted.
func (c *connection) asRoot() fabric.FS {
	return c.portal.As(fabric.Cred{From: c.from, Commit: fabric.CommitSync})
}

// asRootFor is asRoot for what a user is recorded to have done.
func (c *connection) asRootFor(uid uint32) fabric.FS {
	return c.portal.As(fabric.Cred{From: c.from, Commit: fabric.CommitSync, Origin: c.origin(uid)})
}

// cred returns the caller's credentials. Of a caller with more groups than a Cred can hold, it keeps
// those that own the inodes of the request.
func (cs *callers) cred(ctx context.Context, h *fuse.InHeader, others ...fabric.Ino) fabric.Cred {
	who := fabric.Cred{UID: h.Uid, GID: h.Gid, From: cs.from, Commit: fabric.CommitSync, Origin: cs.origin(h.Uid)}
	if h.Uid == 0 {
		return who
	}
	all := cs.groupsOf(h.Caller)
	if len(all) <= fabric.MaxGroups {
		who.Groups = all
		return who
	}
	fs := cs.portal.As(who)
	for _, ino := range append([]fabric.Ino{cs.ino(h.NodeId)}, others...) {
		if a, err := fs.Stat(ctx, ino); err == nil && slices.Contains(all, a.GID) {
			who.Groups = append(who.Groups, a.GID)
		}
	}
	return who
}

// manyGroups reports whether cred has to choose among the caller's groups.
func (cs *callers) manyGroups(h *fuse.InHeader) bool {
	return h.Uid != 0 && len(cs.groupsOf(h.Caller)) > fabric.MaxGroups
}

// groups are the supplementary groups of a process, for a moment.
type groups struct {
	list []uint32
	at   time.Time
}

// groupTime is how long a process's groups are remembered; they hardly ever change.
const groupTime = time.Second

// groupsOf returns a caller's supplementary groups.
func (cs *callers) groupsOf(c fuse.Caller) []uint32 {
	now := time.Now()
	cs.mu.Lock()
	g, ok := cs.groups[c]
	cs.mu.Unlock()
	if ok && now.Sub(g.at) < groupTime {
		return g.list
	}
	g = groups{at: now}
	for s := range bytes.FieldsSeq(statusOfThread(c.Pid).field("Groups")) {
		if n, err := strconv.ParseUint(string(s), 10, 32); err == nil {
			g.list = append(g.list, uint32(n))
		}
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.groups) > 4096 {
		clear(cs.groups)
	}
	cs.groups[c] = g
	return g.list
}

// threadStatus is the text of /proc/PID/status. It is empty for a thread that this process cannot see, such
// as one in an outer PID namespace.
type threadStatus []byte

func statusOfThread(thread uint32) threadStatus {
	p, _ := os.ReadFile("/proc/" + strconv.FormatUint(uint64(thread), 10) + "/status")
	return p
}

func (s threadStatus) field(name string) []byte {
	_, rest, _ := bytes.Cut(s, []byte("\n"+name+":"))
	line, _, _ := bytes.Cut(rest, []byte("\n"))
	return bytes.TrimSpace(line)
}

func (s threadStatus) signals(name string) uint64 {
	set, _ := strconv.ParseUint(string(s.field(name)), 16, 64)
	return set
}

// harmless are the signals whose default action does not end a process.
const harmless = 1<<(syscall.SIGCHLD-1) | 1<<(syscall.SIGCONT-1) | 1<<(syscall.SIGURG-1) | 1<<(syscall.SIGWINCH-1) |
	1<<(syscall.SIGSTOP-1) | 1<<(syscall.SIGTSTP-1) | 1<<(syscall.SIGTTIN-1) | 1<<(syscall.SIGTTOU-1)

// dying reports whether the thread has a signal pending that will end its process.
func (s threadStatus) dying() bool {
	pending := s.signals("SigPnd") | s.signals("ShdPnd")
	return pending&^(s.signals("SigBlk")|s.signals("SigIgn")|s.signals("SigCgt")|harmless) != 0
}

func threadIsDying(thread uint32) (dying, known bool) {
	s := statusOfThread(thread)
	return s.dying(), len(s) > 0
}

// groupOf returns a thread's process group, or 0 if this process cannot see it.
func groupOf(thread uint32) uint32 {
	group, err := syscall.Getpgid(int(thread))
	if thread == 0 || err != nil {
		return 0
	}
	return uint32(group)
}
