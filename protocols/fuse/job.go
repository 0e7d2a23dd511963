package fuse

import (
	"bytes"
	"fmt"
	"math"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// processGroup implements caller.Job.
type processGroup struct {
	id     uint32
	member uint32 // one of its threads
}

func (g processGroup) ID() uint32 { return g.id }

func (g processGroup) Runs() bool {
	_, err := syscall.Getpriority(syscall.PRIO_PGRP, int(g.id))
	return err != syscall.ESRCH
}

// Age returns the age of the group's leader, or else of its member. The first command of a pipeline may have ended.
func (g processGroup) Age() time.Duration {
	for _, process := range []uint32{g.id, g.member} {
		if age, ok := ageOf(process); ok {
			return age
		}
	}
	return math.MaxInt64
}

func ageOf(process uint32) (age time.Duration, ok bool) {
	const (
		startField = 19                    // of /proc/PID/stat, counted from the one after the program's name
		tick       = 10 * time.Millisecond // USER_HZ is 100 on all our platforms
	)
	stat, _ := os.ReadFile("/proc/" + strconv.FormatUint(uint64(process), 10) + "/stat")
	fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
	if len(fields) <= startField {
		return 0, false
	}
	started, err := strconv.ParseInt(string(fields[startField]), 10, 64)
	var now unix.Timespec
	if err != nil || unix.ClockGettime(unix.CLOCK_BOOTTIME, &now) != nil {
		return 0, false
	}
	return time.Duration(now.Nano()) - time.Duration(started)*tick, true
}

// Ancestors starts from the group's leader, or else from its member.
func (g processGroup) Ancestors() (groups []uint32, ok bool) {
	const maxDepth = 256 // numbers that are reused meanwhile could form a cycle
	process, ok := parentOf(g.id)
	if !ok {
		process, ok = parentOf(g.member)
	}
	for ok && process > 1 && len(groups) < maxDepth {
		groups = append(groups, groupOf(process))
		process, ok = parentOf(process)
	}
	return groups, ok
}

// parentOf does not read /proc/PID/stat, which waits for an exec, and that may be closing a file on this mount.
func parentOf(process uint32) (parent uint32, ok bool) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", process))
	_, rest, _ := bytes.Cut(status, []byte("\nPPid:"))
	_, err := fmt.Sscan(string(rest), &parent)
	return parent, err == nil
}

// isOtherProcess reports whether two threads certainly belong to different processes.
func isOtherProcess(thread, other uint32) bool {
	if thread == 0 || other == 0 || thread == other {
		return false
	}
	exists := func(process, thread uint32) bool {
		return syscall.Access(fmt.Sprintf("/proc/%d/task/%d", process, thread), syscall.F_OK) == nil
	}
	return exists(thread, thread) && !exists(thread, other) && exists(other, other)
}
