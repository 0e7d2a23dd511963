package fuse

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"log/slog"
	"testing"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/memfs"
	"github.com/spokefs/spokefs/internal/base/golden"
)

// echoingPlans is a portal whose result of a plan is the plan itself.
type echoingPlans struct {
	fabric.Portal
	fabric.FS
	file fabric.File
}

func (e echoingPlans) As(who fabric.Cred) fabric.FS {
	return echoingPlans{FS: e.Portal.As(who), file: e.file}
}

func (e echoingPlans) OpenPlan(fabric.Ino) (fabric.File, error) { return e.file, nil }

func TestPlanIoctlsGolden(t *testing.T) {
	scratch := inMemory()
	_, fh := create(t, scratch, "plan")
	portal := memfs.New(0o777, nil).Show("main", fabric.RootIno, fabric.Policy{})
	f := newFiles(Config{}.WithDefaults(), echoingPlans{Portal: portal, file: scratch.handles.file(fh).file}, slog.Default())
	var dir fuse.OpenOut
	if st := f.OpenDir(nil, &fuse.OpenIn{InHeader: inRoot}, &dir); st != fuse.OK {
		t.Fatal(st)
	}
	var calls bytes.Buffer
	call := func(command, off, length uint32, data string) {
		size := command >> 16 & 0x3fff // as the kernel reads it from the command
		frame, reply := make([]byte, size), make([]byte, size)
		binary.LittleEndian.PutUint32(frame, off)
		binary.LittleEndian.PutUint32(frame[4:], length)
		copy(frame[8:], data)
		st := f.Ioctl(nil, &fuse.IoctlIn{InHeader: inRoot, Fh: dir.Fh, Cmd: command}, frame, nil, reply)
		fmt.Fprintf(&calls, "%#x, %d bytes: %q -> errno %d, %q\n",
			command, size, frame[:8+len(data)], int(st), bytes.TrimRight(reply, "\x00"))
	}
	call(ioctlWritePlan, 0, 11, `{"job":"j",`)
	call(ioctlWritePlan, 11, 14, `"files":["b"]}`)
	call(ioctlWritePlan, 0, 16369, "")
	call(ioctlPlanResult, 0, 4, "")
	call(ioctlPlanResult, 4, 1016, "")
	call(ioctlPlanResult, 0, 1017, "")
	golden.Format(t, "testdata/plan-ioctls-v1.golden", calls.Bytes())
}
