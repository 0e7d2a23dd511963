package fuse

import (
	"context"
	"encoding/binary"
	"sync"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
)

// A job can submit a plan by ioctls on any open directory. The kernel passes those on even if the mount is read-only.
// docs/formats/plan.md describes them. Each carries a frame: an offset, a length, and that many bytes.

const (
	ioctlWritePlan  = 0x7ff8_f501 // _IOW(0xf5, 1, char[16376])
	ioctlPlanResult = 0xc400_f502 // _IOWR(0xf5, 2, char[1024])
	frameHeader     = 8
)

// planOpener is a view that takes plans. Writes to the file make up the plan, and a read submits it and returns the result.
type planOpener interface {
	OpenPlan(dir fabric.Ino) (fabric.File, error)
}

// dirPlan is the plan of an open directory.
type dirPlan struct {
	mu   sync.Mutex  // guards file
	file fabric.File // nil before the first ioctl
}

// open returns the plan's file, which belongs to the user who asked for it first.
func (p *dirPlan) open(fs planOpener, dir fabric.Ino) (file fabric.File, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.file == nil {
		p.file, err = fs.OpenPlan(dir)
	}
	return p.file, err
}

func (p *dirPlan) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.file != nil {
		p.file.Close(context.Background())
	}
}

func isPlanIoctl(in *fuse.IoctlIn) bool { return in.Cmd == ioctlWritePlan || in.Cmd == ioctlPlanResult }

// Ioctl takes a part of a plan, or returns a part of its result. Both are safe to repeat.
func (f *files) Ioctl(cancel <-chan struct{}, in *fuse.IoctlIn, frame []byte, _ *fuse.IoctlOut, reply []byte) fuse.Status {
	if !isPlanIoctl(in) {
		return fuse.ENOSYS // the kernel turns it into ENOTTY
	}
	ctx := f.begin(cancel, in.Pid)
	defer ctx.end()
	fs, takesPlans := f.as(ctx, &in.InHeader).(planOpener)
	d := f.handles.dir(in.Fh)
	switch {
	case !takesPlans:
		return fuse.ENOSYS
	case d == nil:
		return fuse.EBADF
	}
	// The kernel takes the sizes of frame and reply from the command.
	off := int64(binary.LittleEndian.Uint32(frame))
	length := int64(binary.LittleEndian.Uint32(frame[4:]))
	if length > int64(len(frame)-frameHeader) {
		return fuse.EINVAL
	}
	plan, err := d.plan.open(fs, f.ino(in.NodeId))
	if err != nil {
		return f.status(err)
	}
	if in.Cmd == ioctlWritePlan {
		_, _, err := plan.WriteAt(ctx, frame[frameHeader:][:length], off)
		return f.status(err)
	}
	copy(reply, frame) // all of reply goes to the caller, and it has the bytes of earlier requests
	n, err := plan.ReadAt(ctx, reply[frameHeader:][:length], off)
	binary.LittleEndian.PutUint32(reply[4:], uint32(n))
	return f.status(err)
}
