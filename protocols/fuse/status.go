package fuse

import (
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// statuses maps every fabric.Code to an errno; a test proves that none is missing.
var statuses = map[fabric.Code]syscall.Errno{
	fabric.NotExist:     syscall.ENOENT,
	fabric.Exist:        syscall.EEXIST,
	fabric.NotDir:       syscall.ENOTDIR,
	fabric.IsDir:        syscall.EISDIR,
	fabric.NotEmpty:     syscall.ENOTEMPTY,
	fabric.Denied:       syscall.EACCES,
	fabric.NotOwner:     syscall.EPERM,
	fabric.ReadOnly:     syscall.EROFS,
	fabric.Invalid:      syscall.EINVAL,
	fabric.NameTooLong:  syscall.ENAMETOOLONG,
	fabric.TooBig:       syscall.EFBIG,
	fabric.Loop:         syscall.ELOOP,
	fabric.CrossDevice:  syscall.EXDEV,
	fabric.TooManyLinks: syscall.EMLINK,
	fabric.Unsupported:  syscall.EOPNOTSUPP,
	fabric.NoXattr:      syscall.ENODATA,
	fabric.BadCookie:    syscall.EINVAL,
	fabric.BadHandle:    syscall.ESTALE,
	fabric.Precondition: syscall.EEXIST,
	fabric.Locked:       syscall.EAGAIN,
	fabric.Stale:        syscall.ESTALE,
	fabric.NoSpace:      syscall.ENOSPC,
	fabric.Quota:        syscall.EDQUOT,
	fabric.Unavailable:  syscall.EIO,
	fabric.Held:         syscall.EIO,
	fabric.Fenced:       syscall.EIO,
	fabric.Unknown:      syscall.EIO,
	fabric.Corrupt:      syscall.EIO,
	fabric.Canceled:     syscall.EINTR,
	fabric.Internal:     syscall.EIO,
}

// eioLogInterval is the minimum time between two log lines about EIO, since a program may retry forever.
const eioLogInterval = time.Second

// status converts an error for the kernel. EIO stands for many causes, so the actual one is logged.
func (rs *requests) status(err error) fuse.Status {
	if err == nil {
		return fuse.OK
	}
	errno := statuses[fabric.CodeOf(err)]
	if errno == syscall.EINTR && rs.handover != nil {
		errno = rs.handover.canceled()
	}
	if errno == syscall.EIO && rs.mayLogEIO() {
		rs.log.Warn("fuse: request failed with EIO", "portal", rs.portal.Name(), "err", err)
	}
	return fuse.Status(errno)
}

func (rs *requests) mayLogEIO() bool {
	rs.mu.Lock()
	defer rs.mu.Unlock()
	if time.Since(rs.lastEIOLog) < eioLogInterval {
		return false
	}
	rs.lastEIOLog = time.Now()
	return true
}
