package smb

import (
	"io"
	"net"
	"os"
	"testing"

	"github.com/spokefs/spokefs/protocols/fronttest"
)

func TestAChangeKnowsWhetherItsClientWaits(t *testing.T) {
	s := fronttest.New(t)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	s.Must(err)
	defer l.Close()
	client := s.Dial(l.Addr().String())
	server, err := l.Accept()
	s.Must(err)
	defer server.Close()
	var p sharedPortal
	waiting := p.WaitingFor(uint32(os.Getpid())) // this process stands in for smbd
	if !waiting(0) {
		t.Error("a connected client counts as gone")
	}
	s.Must(client.Close())
	io.Copy(io.Discard, server)
	if waiting(0) {
		t.Error("a client that has hung up counts as waiting")
	}
	if !p.WaitingFor(0)(0) {
		t.Error("the kernel's own writes are refused")
	}
}
