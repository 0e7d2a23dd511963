package fuse

import (
	"encoding/binary"
	"fmt"
	"log/slog"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"
	"unsafe"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
)

// This file does with a mount's connection to the kernel what go-fuse has no calls for.

func openDevice() (*os.File, error) {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0) // os.Open would make it non-blocking
	if err != nil {
		return nil, &os.PathError{Op: "open", Path: "/dev/fuse", Err: err}
	}
	return os.NewFile(uintptr(fd), "/dev/fuse"), nil
}

// mountDevice makes a mount, and returns its connection.
func mountDevice(source, dir string, readOnly bool) (*os.File, error) {
	device, err := openDevice()
	if err != nil {
		return nil, err
	}
	options := fmt.Sprintf("fd=%d,rootmode=%o,user_id=%d,group_id=%d,max_read=%d,allow_other,%s",
		device.Fd(), unix.S_IFDIR, os.Geteuid(), os.Getegid(), maxRequest, checkModes)
	flags := unix.MS_NOSUID | unix.MS_NODEV | flagIf[uint32](readOnly, unix.MS_RDONLY)
	if err := unix.Mount(source, dir, fsType, uintptr(flags), options); err != nil {
		device.Close()
		return nil, err
	}
	return device, nil
}

// ioctlClone is FUSE_DEV_IOC_CLONE.
const ioctlClone = 0x8004e500

// cloneDevice returns a second descriptor of a connection. The requests that were read through it fail when it is
// closed, so they do not wait forever for a process that has died.
func cloneDevice(device *os.File) (*os.File, error) {
	clone, err := openDevice()
	if err != nil {
		return nil, err
	}
	if err := unix.IoctlSetPointerInt(int(clone.Fd()), ioctlClone, int(device.Fd())); err != nil {
		clone.Close()
		return nil, os.NewSyscallError("clone the FUSE connection", err)
	}
	return clone, nil
}

// serveDevice gives go-fuse a descriptor of its own for a connection. If first is not nil, the kernel sent it to an
// earlier process. go-fuse insists on reading it, so it does that from a socket, which the connection then replaces.
func (m *Mount) serveDevice(cfg Config, device *os.File, first []byte) error {
	source := int(device.Fd())
	if first != nil {
		pair, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_SEQPACKET|unix.SOCK_CLOEXEC, 0)
		if err != nil {
			return err
		}
		defer unix.Close(pair[0])
		defer unix.Close(pair[1])
		if _, err := unix.Write(pair[1], first); err != nil {
			return err
		}
		source = pair[0]
	}
	fd, err := unix.FcntlInt(uintptr(source), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return err
	}
	if err := m.newServer(cfg, "/dev/fd/"+strconv.Itoa(fd), fuse.MountOptions{}); err != nil {
		return err
	}
	return unix.Dup3(int(device.Fd()), fd, unix.O_CLOEXEC)
}

// firstRequest returns the kernel's INIT request.
func firstRequest(s *fuse.Server) []byte {
	in := s.KernelSettings()
	in.Length = uint32(unsafe.Sizeof(*in))
	p, _ := binary.Append(nil, binary.NativeEndian, in)
	return p
}

// stopReading makes each of go-fuse's goroutines end when it next finds no request waiting. It must be repeated until
// all have: a thread that is already blocked notices only when a signal restarts its read.
func stopReading(device *os.File) {
	unix.SetNonblock(int(device.Fd()), true)
	threads, _ := os.ReadDir("/proc/self/task")
	for _, t := range threads {
		if id, err := strconv.Atoi(t.Name()); err == nil {
			unix.Tgkill(os.Getpid(), id, unix.SIGURG) // the Go runtime takes it for a request to preempt
		}
	}
}

// requeue puts the requests that were read and not answered back into the kernel's queue. Before Linux 6.9 it does
// nothing, and they fail with ECONNABORTED.
func requeue(device *os.File) {
	header := fuse.OutHeader{Length: uint32(unsafe.Sizeof(fuse.OutHeader{})), Status: -fuse.NOTIFY_RESEND}
	p, _ := binary.Append(nil, binary.NativeEndian, header)
	unix.Write(int(device.Fd()), p)
}

// connection joins one portal to one kernel. Its fields are set while the mount starts, and only noOpen and top change later.
type connection struct {
	portal     fabric.Portal
	relay      relayedPortal // nil if the callers are local programs
	top        *mountRoot
	readOnly   bool
	stream     bool
	noOpen     atomic.Bool
	handover   *handover // nil unless the mount is kept
	directMaps bool      // the kernel allows shared maps of files that bypass its page cache
	server     *fuse.Server
	from       fabric.Watcher
	log        *slog.Logger
}

// ino returns the inode of a node ID. The kernel's ID of the root is always 1.
func (c *connection) ino(node uint64) fabric.Ino {
	if node == fuse.FUSE_ROOT_ID {
		return c.root()
	}
	return fabric.Ino(node)
}

func (c *connection) node(ino fabric.Ino) uint64 {
	if ino == c.root() {
		return fuse.FUSE_ROOT_ID
	}
	return uint64(ino)
}

var typeBits = [...]uint32{
	fabric.TypeFile: syscall.S_IFREG, fabric.TypeDir: syscall.S_IFDIR, fabric.TypeSymlink: syscall.S_IFLNK,
	fabric.TypeFifo: syscall.S_IFIFO, fabric.TypeSocket: syscall.S_IFSOCK,
	fabric.TypeChar: syscall.S_IFCHR, fabric.TypeBlock: syscall.S_IFBLK,
}

func setTime(t fabric.Time, sec *uint64, nsec *uint32) {
	s, n := int64(t)/1e9, int64(t)%1e9
	if n < 0 {
		s, n = s-1, n+1e9
	}
	*sec, *nsec = uint64(s), uint32(n)
}

// attr fills the kernel's attributes.
func (c *connection) attr(a *fabric.Attr, out *fuse.Attr) {
	out.Ino = uint64(a.Ino)
	out.Size = uint64(a.Size)
	out.Blocks = uint64(a.Used+511) / 512
	out.Blksize = 1 << 17
	out.Mode = typeBits[a.Type] | uint32(a.Mode)
	out.Nlink = a.Nlink
	out.Uid, out.Gid = a.UID, a.GID
	out.Rdev = uint32(unix.Mkdev(uint32(a.Rdev>>32), uint32(a.Rdev)))
	setTime(a.Atime, &out.Atime, &out.Atimensec)
	setTime(a.Mtime, &out.Mtime, &out.Mtimensec)
	setTime(a.Ctime, &out.Ctime, &out.Ctimensec)
}
