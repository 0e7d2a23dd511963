package conform

import (
	"bufio"
	"encoding/binary"
	"io"
	"net"
	"slices"

	"github.com/spokefs/spokefs/e2e/harness"
)

// mountIdle mounts at /tmp/idle a server of version 3 that does no work, and so shows the client's limit. It answers READ
// with zeros, and passes all other calls on to a spoke.
func (n *nfsBench) mountIdle(spoke *harness.Host) {
	var l net.Listener
	n.must(n.lan.Switch.Do(func() (err error) { l, err = net.Listen("tcp4", ":2050"); return err }))
	n.Cleanup(func() { l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			var server net.Conn
			if err := n.lan.Switch.Do(func() (err error) { server, err = net.Dial("tcp4", spoke.Addr+":2049"); return err }); err != nil {
				n.Error(err)
				return
			}
			go answerReads(client, server)
		}
	}()
	n.mount("idle", n.lan.Switch, "ro,vers=3,proto=tcp,nolock,port=2050,mountport=2050")
}

func answerReads(client, server net.Conn) {
	defer client.Close()
	defer server.Close()
	const headerSize, lastFragment = 48, 1 << 31
	read := x(100003, 3, 6) // the program, its version and the procedure
	zeros := make([]byte, headerSize+1<<20)
	calls, replies := bufio.NewReader(client), bufio.NewReader(server)
	for call := nextFragment(calls); call != nil; call = nextFragment(calls) {
		if !slices.Equal(call[16:28], read) {
			server.Write(call)
			client.Write(nextFragment(replies))
			continue
		}
		xid, count := binary.BigEndian.Uint32(call[4:]), binary.BigEndian.Uint32(call[len(call)-4:])
		for i, word := range []uint32{lastFragment | (headerSize - 4 + count), xid, 1, 0, 0, 0, 0, 0, 0, count, 0, count} {
			binary.BigEndian.PutUint32(zeros[4*i:], word)
		}
		client.Write(zeros[:headerSize+count])
	}
}

// nextFragment returns a fragment with its mark, or nil at the end.
func nextFragment(r *bufio.Reader) []byte {
	mark, err := r.Peek(4)
	if err != nil {
		return nil
	}
	p := make([]byte, 4+binary.BigEndian.Uint32(mark)&0x7fffffff)
	if _, err := io.ReadFull(r, p); err != nil {
		return nil
	}
	return p
}
