package sftp

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/bits"
	"sync"

	"github.com/pkg/sftp"
	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/conns"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// maxHandles bounds the open files and directories of a session.
const maxHandles = 256

var (
	errBadHandle      = errors.New("the handle is not open, or not for this operation")
	errTooManyHandles = fmt.Errorf("at most %d files and directories can be open", maxHandles)
)

// session is one SFTP channel. It implements the handlers of package sftp.
type session struct {
	ctx  context.Context
	conn *conns.Conn
	fs   userfs.FS
	// stderr reaches the user's terminal. explained ensures that it gets one line per session.
	stderr    io.Writer
	explained sync.Once

	// These belong to the request that runs alone.
	file    *file  // whose handle it names, or nil
	mode    uint16 // that it asks for, if hasMode
	hasMode bool
	opened  *file // what it has opened; nil for a directory

	mu      sync.Mutex       // guards handles
	handles map[string]*file // nil for a directory
}

// serveSFTP returns nil when the client has ended the session.
func serveSFTP(ctx context.Context, channel ssh.Channel, conn *conns.Conn, fs userfs.FS) error {
	s := &session{ctx: ctx, conn: conn, fs: fs, stderr: channel.Stderr(), handles: map[string]*file{}}
	server := sftp.NewRequestServer(newStream(channel, s), sftp.Handlers{FileGet: s, FilePut: s, FileCmd: s, FileList: s},
		sftp.WithRSAllocator(), sftp.WithRSMaxTxPacket(maxData), sftp.WithStartDirectory(fs.Home(ctx)))
	if err := server.Serve(); !errors.Is(err, io.EOF) {
		return err
	}
	return nil
}

// checkHandle refuses a request that does not suit its handle. Package sftp goes by the handle alone, and would carry out
// a read of a write-only file as a write.
func (s *session) checkHandle(kind byte, handle string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	f, open := s.handles[handle]
	if kind == packetRead && (f == nil || !f.flags.Read) ||
		kind == packetWrite && (f == nil || !f.flags.Write) || kind == packetReaddir && (!open || f != nil) {
		return errBadHandle
	}
	return nil
}

// prepare notes what the handlers need to know of a request that is about to run alone.
func (s *session) prepare(kind byte, r request) error {
	if err := s.checkHandle(kind, r.Subject); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.file, s.opened, s.hasMode = nil, nil, false
	switch kind {
	case packetFstat, packetFsetstat:
		s.file = s.handles[r.Subject]
	case packetClose:
		delete(s.handles, r.Subject)
	case packetOpen:
		s.mode, s.hasMode = modeIn(r.Rest[min(4, len(r.Rest)):]) // after the flags
	case packetMkdir:
		s.mode, s.hasMode = modeIn(r.Rest)
	}
	return nil
}

// These flags say which fields encoded attributes have. The fields come in this order.
const (
	attrSize        = 1 << iota // 8 bytes
	attrOwner                   // 8 bytes
	attrPermissions             // 4 bytes
)

// modeIn returns the permissions in encoded attributes. Package sftp does not pass on those of a new directory.
func modeIn(attrs []byte) (mode uint16, ok bool) {
	if len(attrs) < 4 {
		return 0, false
	}
	flags := binary.BigEndian.Uint32(attrs)
	at := 4 + 8*bits.OnesCount32(flags&(attrSize|attrOwner))
	if flags&attrPermissions == 0 || len(attrs) < at+4 {
		return 0, false
	}
	return uint16(binary.BigEndian.Uint32(attrs[at:])) & fabric.ModePerm &^ userfs.Umask, true
}

// newMode returns the permissions of what the current request creates.
func (s *session) newMode(otherwise uint16) uint16 {
	if s.hasMode {
		return s.mode
	}
	return otherwise
}

// checkRoom returns an error if no more handles may be opened.
func (s *session) checkRoom() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.handles) >= maxHandles {
		return errTooManyHandles
	}
	return nil
}

// name records the handle that package sftp has given to what the current request has opened.
func (s *session) name(handle string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.handles[handle] = s.opened
}

// sync serves the extension fsync, whose argument is a handle.
func (s *session) sync(argument []byte) error {
	var r struct{ Handle string }
	ssh.Unmarshal(argument, &r)
	s.mu.Lock()
	f := s.handles[r.Handle]
	s.mu.Unlock()
	if f == nil {
		return errBadHandle
	}
	defer s.conn.Hold()()
	return status(f.Sync())
}

// statusError is an error as the client gets it.
type statusError struct {
	code    error // one of package sftp's
	message string
}

func (e statusError) Error() string { return e.message }
func (e statusError) Unwrap() error { return e.code }

// status translates an error of the file system.
func status(err error) error {
	if err == nil || err == io.EOF {
		return err
	}
	code := sftp.ErrSSHFxFailure
	switch fabric.CodeOf(err) {
	case fabric.NotExist, fabric.Stale, fabric.NotDir, fabric.Loop:
		code = sftp.ErrSSHFxNoSuchFile
	case fabric.Denied, fabric.NotOwner, fabric.ReadOnly:
		code = sftp.ErrSSHFxPermissionDenied
	case fabric.Unsupported:
		code = sftp.ErrSSHFxOpUnsupported
	}
	return statusError{code, userfs.Message(err)}
}
