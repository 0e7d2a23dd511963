package sftp

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"slices"
	"sync"

	"golang.org/x/crypto/ssh"
)

// Types of packets, and the codes of a status, in SFTP version 3.
const (
	packetVersion, packetOpen, packetClose, packetRead, packetWrite = 2, 3, 4, 5, 6
	packetFstat, packetFsetstat, packetReaddir, packetMkdir         = 8, 10, 12, 14
	packetStatus, packetHandle, packetExtended, packetExtendedReply = 101, 102, 200, 201

	statusOK, statusFailure = 0, 4
)

const (
	maxPacket = 256 << 10        // bytes, as in package sftp and OpenSSH
	maxData   = maxPacket - 1024 // bytes of one read or write
	maxReads  = 8                // that run at once
	// joinBelow is the size below which the parts of a reply are joined, to make one SSH packet of them.
	joinBelow = 32 << 10
)

const limitsExtension, fsyncExtension = "limits@openssh.com", "fsync@openssh.com"

var errMalformed = errors.New("malformed SFTP packet")

// stream stands between a client and package sftp, and adds what that lacks.
//
//   - Order. The package runs reads and writes concurrently with each other and with other requests. Here only reads
//     overlap, so an interrupted upload has no gaps and can be resumed.
//   - Since every other request runs alone, the handlers can learn from the session what the package does not pass on:
//     the request's handle, and the permissions of a new file.
//   - The extensions fsync and limits. With the latter, OpenSSH makes requests of 255 KiB instead of 32 KiB.
type stream struct {
	channel io.ReadWriteCloser
	session *session

	// Used by Read.
	in     *bufio.Reader
	buffer []byte
	unread []byte // the part of the current request that the package has not taken

	// Used by Write, and by Read while no request is running.
	reply   []byte // the part of the current reply that has not been sent
	missing int    // bytes of the current reply that are still to come

	mu      sync.Mutex // guards the fields below
	changed sync.Cond
	running int  // requests without a reply
	alone   bool // the running request is not a read
	closed  bool
}

func newStream(channel io.ReadWriteCloser, s *session) *stream {
	st := &stream{channel: channel, session: s, in: bufio.NewReader(channel)}
	st.changed.L = &st.mu
	return st
}

// Read gives the package the next request once it may run.
func (s *stream) Read(p []byte) (int, error) {
	for len(s.unread) == 0 {
		packet, err := s.receive()
		if err != nil {
			s.await(false) // the package would drop replies that it has not sent yet
			return 0, err
		}
		s.session.conn.Touch()
		if err := s.admit(packet); err != nil {
			return 0, err
		}
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}

// receive returns the next packet with its length.
func (s *stream) receive() ([]byte, error) {
	header, err := s.in.Peek(4)
	if err != nil {
		return nil, err
	}
	length := binary.BigEndian.Uint32(header)
	if length < 5 || length > maxPacket {
		return nil, errMalformed
	}
	s.buffer = slices.Grow(s.buffer[:0], 4+int(length))[:4+length]
	_, err = io.ReadFull(s.in, s.buffer)
	return s.buffer, err
}

// request is the beginning of nearly every request.
type request struct {
	ID      uint32
	Subject string // a path, a handle or the name of an extension
	Rest    []byte `ssh:"rest"`
}

// admit waits until a request may run, and then answers it or leaves it for the package.
func (s *stream) admit(packet []byte) error {
	kind, r := packet[4], request{}
	ssh.Unmarshal(packet[5:], &r) // the package refuses what is malformed
	refusal := s.session.checkHandle(kind, r.Subject)
	isRead := kind == packetRead && refusal == nil
	if !s.await(isRead) {
		return io.ErrClosedPipe
	}
	if !isRead {
		refusal = s.session.prepare(kind, r)
	}
	switch {
	case refusal != nil:
		return s.sendStatus(r.ID, refusal)
	case kind == packetExtended && r.Subject == fsyncExtension:
		return s.sendStatus(r.ID, s.session.sync(r.Rest))
	case kind == packetExtended && r.Subject == limitsExtension:
		return s.send(packetExtendedReply, struct {
			ID                           uint32
			Packet, Read, Write, Handles uint64
		}{r.ID, maxPacket, maxData, maxData, maxHandles})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running, s.alone, s.unread = s.running+1, !isRead, packet
	return nil
}

// await waits until one more read may run or, for any other request, until none is running. It returns false if the
// stream is closed.
func (s *stream) await(isRead bool) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for !s.closed && s.running > 0 && (!isRead || s.alone || s.running >= maxReads) {
		s.changed.Wait()
	}
	return !s.closed
}

func (s *stream) sendStatus(id uint32, err error) error {
	status := struct {
		ID, Code          uint32
		Message, Language string
	}{ID: id, Code: statusOK}
	if err != nil {
		status.Code, status.Message = statusFailure, err.Error()
	}
	return s.send(packetStatus, status)
}

func (s *stream) send(kind byte, fields any) error {
	body := ssh.Marshal(fields)
	_, err := s.channel.Write(slices.Concat(binary.BigEndian.AppendUint32(nil, uint32(1+len(body))), []byte{kind}, body))
	return err
}

// Write sends a part of a reply. The package writes one reply at a time, and the first part has its length.
func (s *stream) Write(p []byte) (n int, err error) {
	if s.missing == 0 {
		s.missing = 4 + int(binary.BigEndian.Uint32(p))
	}
	s.missing -= len(p)
	if len(p) < joinBelow {
		if s.reply = append(s.reply, p...); s.missing > 0 {
			return len(p), nil
		}
		err = s.flush()
	} else if err = s.flush(); err == nil {
		_, err = s.channel.Write(p)
	}
	if err != nil {
		s.Close()
	}
	if s.missing == 0 {
		s.session.conn.Touch()
		s.mu.Lock()
		s.running--
		s.changed.Signal()
		s.mu.Unlock()
	}
	return len(p), err
}

// flush sends s.reply.
func (s *stream) flush() error {
	if len(s.reply) > 4 && len(s.reply) == 4+int(binary.BigEndian.Uint32(s.reply)) {
		s.amend()
	}
	_, err := s.channel.Write(s.reply)
	s.reply = s.reply[:0]
	return err
}

// amend looks at a complete reply before it is sent.
func (s *stream) amend() {
	switch s.reply[4] {
	case packetVersion:
		s.reply = append(s.reply, ssh.Marshal(struct{ A, B, C, D string }{limitsExtension, "1", fsyncExtension, "1"})...)
		binary.BigEndian.PutUint32(s.reply, uint32(len(s.reply)-4))
	case packetHandle:
		var r request
		ssh.Unmarshal(s.reply[5:], &r)
		s.session.name(r.Subject)
	}
}

// Close implements io.Closer.
func (s *stream) Close() error {
	s.mu.Lock()
	s.closed = true
	s.changed.Signal()
	s.mu.Unlock()
	return s.channel.Close()
}
