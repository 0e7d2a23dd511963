// Package mountkeeper keeps FUSE mounts alive while their spoke restarts.
//
// A mount lives as long as some process has its connection to the kernel open. The keeper is a second process that
// holds a copy, and gives it to the next spoke. The spoke does the same for the next keeper, and the two never stop at
// the same time. docs/internals/protocols/keeper.md describes the messages.
package mountkeeper

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Mount is what the keeper holds of one mount.
type Mount struct {
	Key         string
	Description json.RawMessage // opaque to the keeper
	Files       []*os.File      // the first is the connection to the kernel
}

// Close closes the mount's files.
func (m Mount) Close() {
	for _, f := range m.Files {
		f.Close()
	}
}

// ended reports whether the kernel has ended the connection, because it was unmounted or aborted.
func (m Mount) ended() bool {
	poll := []unix.PollFd{{Fd: int32(m.Files[0].Fd())}}
	n, _ := unix.Poll(poll, 0)
	return n > 0 && poll[0].Revents&unix.POLLERR != 0
}

const (
	// version is that of the protocol.
	version = 1
	// MaxMounts is how many mounts a keeper holds.
	MaxMounts  = 4096
	maxFiles   = 8
	maxMessage = 64 << 10
	// sendTimeout is how long the other side may leave its socket full.
	sendTimeout = 10 * time.Second
)

// The kinds of messages.
const (
	kindPut   = "put"   // either way: here is a mount
	kindDrop  = "drop"  // from the spoke: forget a mount
	kindReady = "ready" // either way: those were all my mounts
	kindLeave = "leave" // from the spoke: may I stop? From the keeper: yes
	kindBusy  = "busy"  // from the keeper: another spoke is connected
)

type message struct {
	Version     int             `json:"version"`
	Kind        string          `json:"kind"`
	Key         string          `json:"key,omitempty"`
	Description json.RawMessage `json:"description,omitempty"`

	files []*os.File
}

func put(m Mount) message {
	return message{Kind: kindPut, Key: m.Key, Description: m.Description, files: m.Files}
}

func (m message) mount() Mount { return Mount{m.Key, m.Description, m.files} }

func send(c *net.UnixConn, m message) error {
	m.Version = version
	p, err := json.Marshal(m)
	if err != nil {
		return err
	}
	var rights []byte
	if len(m.files) > 0 {
		fds := make([]int, len(m.files))
		for i, f := range m.files {
			fds[i] = int(f.Fd())
		}
		rights = unix.UnixRights(fds...)
	}
	c.SetWriteDeadline(time.Now().Add(sendTimeout))
	_, _, err = c.WriteMsgUnix(p, rights, nil)
	return err
}

// receive returns the next message. Only a put has files, which the caller must close.
func receive(c *net.UnixConn) (m message, err error) {
	p, control := make([]byte, maxMessage), make([]byte, unix.CmsgSpace(4*maxFiles))
	n, controlLen, flags, _, err := c.ReadMsgUnix(p, control)
	if err != nil {
		return m, err
	}
	m.files = receivedFiles(control[:controlLen])
	switch {
	case n == 0:
		err = io.EOF
	case flags&(unix.MSG_TRUNC|unix.MSG_CTRUNC) != 0:
		err = errors.New("a message is too large, or this process has too many open files")
	case json.Unmarshal(p[:n], &m) != nil || (m.Kind == kindPut) != (len(m.files) > 0):
		err = errors.New("malformed message")
	case m.Version != version:
		err = fmt.Errorf("the other side speaks version %d of the protocol, and this release version %d", m.Version, version)
	}
	if err != nil {
		m.mount().Close()
		return message{}, err
	}
	return m, nil
}

// isHangUp reports whether an error of receive means that the other side has closed the connection.
func isHangUp(err error) bool { return errors.Is(err, io.EOF) || errors.Is(err, unix.ECONNRESET) }

func receivedFiles(control []byte) (files []*os.File) {
	all, _ := unix.ParseSocketControlMessage(control)
	for _, m := range all {
		fds, _ := unix.ParseUnixRights(&m)
		for _, fd := range fds {
			files = append(files, os.NewFile(uintptr(fd), "kept mount"))
		}
	}
	return files
}

// checkPeer refuses a process of another user: whoever has a mount's connection decides what its files contain.
func checkPeer(c *net.UnixConn) error {
	raw, err := c.SyscallConn()
	if err != nil {
		return err
	}
	var cred *unix.Ucred
	if e := raw.Control(func(fd uintptr) {
		cred, err = unix.GetsockoptUcred(int(fd), unix.SOL_SOCKET, unix.SO_PEERCRED)
	}); e != nil || err != nil {
		return errors.Join(e, err)
	}
	if int(cred.Uid) != os.Geteuid() {
		return fmt.Errorf("the other side runs as user %d, and this process as user %d", cred.Uid, os.Geteuid())
	}
	return nil
}
