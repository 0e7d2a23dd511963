package fuse

import (
	"encoding/binary"
	"fmt"
	"syscall"
	"testing"

	"github.com/hanwen/go-fuse/v2/fuse"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/testenv"
)

// buggy is a portal whose file systems cannot be had.
type buggy struct{ fabric.Portal }

func (buggy) As(fabric.Cred) fabric.FS {
	testenv.Panic()
	return nil
}

// The test plays the kernel, because a process cannot exit while it waits for its own mount.
func TestAPanicStopsTheProcess(t *testing.T) {
	testenv.Crashes(t, func() {
		ends, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_SEQPACKET, 0)
		if err != nil {
			t.Fatal(err)
		}
		send := func(opcode uint32, body []byte) {
			size := binary.Size(fuse.InHeader{}) + len(body)
			head, _ := binary.Append(nil, binary.NativeEndian, fuse.InHeader{Length: uint32(size), Opcode: opcode, Unique: 1, NodeId: 1})
			syscall.Write(ends[0], append(head, body...))
		}
		const opInit, opUnlink = 26, 10
		version, _ := binary.Append(nil, binary.NativeEndian, [16]uint32{7, 31})
		send(opInit, version)
		m := &Mount{files: inMemory()}
		if err := m.newServer(Config{}.WithDefaults(), fmt.Sprint("/dev/fd/", ends[1]), fuse.MountOptions{}); err != nil {
			t.Fatal(err)
		}
		m.files.portal = buggy{m.files.portal}
		go m.server.Serve()
		send(opUnlink, []byte("f\x00"))
		for range 2 {
			syscall.Read(ends[0], make([]byte, 4096))
		}
	})
}
