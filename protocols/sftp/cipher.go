package sftp

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"time"

	"golang.org/x/crypto/ssh"
)

// In SSH the client's order of ciphers decides. OpenSSH prefers ChaCha20, and then AES-CTR with a separate MAC, both of
// which Go computes several times slower than AES-GCM. So we offer no ChaCha20, and only GCM to an OpenSSH that has it.
var (
	fastCiphers = []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM}
	allCiphers  = []string{ssh.CipherAES128GCM, ssh.CipherAES256GCM, ssh.CipherAES128CTR, ssh.CipherAES256CTR}
)

const (
	serverVersion = "SSH-2.0-spokefs"
	maxProposal   = 8 << 10         // bytes of a client's version and list of algorithms that we look at
	proposalWait  = 2 * time.Second // for a client that calls itself OpenSSH but waits for our list
)

// greeted is a connection on which our version has been sent, and a part of what the client sends may have been read.
type greeted struct {
	net.Conn
	in   io.Reader
	skip int // bytes of the version that package ssh is still to write
}

func (g *greeted) Read(p []byte) (int, error) { return g.in.Read(p) }

func (g *greeted) Write(p []byte) (int, error) {
	skipped := min(g.skip, len(p))
	if g.skip -= skipped; skipped == len(p) {
		return skipped, nil
	}
	n, err := g.Conn.Write(p[skipped:])
	return skipped + n, err
}

// chooseCiphers begins the handshake, and returns the connection on which package ssh can start it again. The connection
// gets the deadline. Errors are left for the handshake to find.
func chooseCiphers(conn net.Conn, deadline time.Time) (net.Conn, []string) {
	conn.SetDeadline(deadline)
	defer conn.SetDeadline(deadline)
	n, _ := io.WriteString(conn, serverVersion+"\r\n")
	var seen bytes.Buffer
	in, ciphers := bufio.NewReaderSize(io.TeeReader(conn, &seen), maxProposal), allCiphers
	if version, _ := in.ReadSlice('\n'); bytes.HasPrefix(version, []byte("SSH-2.0-OpenSSH")) {
		conn.SetReadDeadline(time.Now().Add(proposalWait))
		if length, err := in.Peek(4); err == nil {
			proposal, _ := in.Peek(int(min(binary.BigEndian.Uint32(length), maxProposal)))
			if bytes.Contains(proposal, []byte(ssh.CipherAES128GCM)) || bytes.Contains(proposal, []byte(ssh.CipherAES256GCM)) {
				ciphers = fastCiphers
			}
		}
	}
	return &greeted{conn, io.MultiReader(&seen, conn), n}, ciphers
}
