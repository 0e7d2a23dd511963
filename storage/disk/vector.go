package disk

import (
	"unsafe"

	"golang.org/x/sys/unix"
)

// ReadVectorAt fills the buffers from consecutive bytes at off, with one system call where it can. The file must not be
// closed meanwhile.
func ReadVectorAt(f File, off int64, buffers ...[]byte) error {
	if e, ok := f.(*encryptedFile); ok {
		return e.readVectorAt(off, buffers)
	}
	done := 0
	if file, ok := f.(osFile); ok {
		done = transfer(unix.SYS_PREADV, file.File.Fd(), buffers, off)
	}
	return finishVector(f.ReadAt, off, buffers, done)
}

// WriteVectorAt writes the buffers to consecutive bytes at off, with one system call where it can. The file must not be
// closed meanwhile.
func WriteVectorAt(f File, off int64, buffers ...[]byte) error {
	done := 0
	if file, ok := f.(osFile); ok {
		done = transfer(unix.SYS_PWRITEV, file.File.Fd(), buffers, off)
	}
	return finishVector(f.WriteAt, off, buffers, done)
}

// finishVector reads or writes what follows the first done bytes of the buffers. So it meets any error that cut those short.
func finishVector(call func([]byte, int64) (int, error), off int64, buffers [][]byte, done int) error {
	for _, p := range buffers {
		if done < len(p) {
			if _, err := call(p[done:], off+int64(done)); err != nil {
				return err
			}
		}
		done = max(done-len(p), 0)
		off += int64(len(p))
	}
	return nil
}

// transfer returns how many bytes one preadv or pwritev has moved. Unlike unix.Preadv, it does not allocate for many buffers.
func transfer(call, fd uintptr, buffers [][]byte, off int64) int {
	var vector [64]unix.Iovec
	n := 0
	for _, p := range buffers {
		if len(p) > 0 && n < len(vector) {
			vector[n].Base = &p[0]
			vector[n].SetLen(len(p))
			n++
		}
	}
	// The kernel takes the offset in two words, and ignores the second where one holds it all.
	done, _, errno := unix.Syscall6(call, fd, uintptr(unsafe.Pointer(&vector)), uintptr(n), uintptr(off), uintptr(off>>32), 0)
	if errno != 0 {
		return 0
	}
	return int(done)
}
