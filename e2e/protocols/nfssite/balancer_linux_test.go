package nfssite

import (
	"io"
	"net"
	"slices"
	"sync"

	"github.com/spokefs/spokefs/e2e/harness"
)

// balancer listens at the switch's address, and deals connections to its nodes in turn.
type balancer struct {
	at *harness.Host

	mu    sync.Mutex
	nodes []*harness.Node
	dealt int
	open  map[*net.TCPConn]*harness.Node // the clients' side
}

func (s *site) startBalancer() *balancer {
	b := &balancer{at: s.lan.Switch, nodes: s.nodes, open: map[*net.TCPConn]*harness.Node{}}
	var l net.Listener
	must(s.t, b.at.Do(func() (err error) { l, err = net.Listen("tcp4", b.at.Addr+":2049"); return err }))
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			b.deal(c.(*net.TCPConn))
		}
	})
	s.t.Cleanup(func() {
		l.Close()
		accepting.Wait()
		b.use()
	})
	return b
}

// deal connects a client to the next node that accepts it.
func (b *balancer) deal(client *net.TCPConn) {
	b.mu.Lock()
	defer b.mu.Unlock()
	client.SetLinger(0)
	for range b.nodes {
		b.dealt++
		n := b.nodes[b.dealt%len(b.nodes)]
		var server net.Conn
		if b.at.Do(func() (err error) { server, err = net.Dial("tcp4", nfsAddr(n)); return err }) == nil {
			b.open[client] = n
			go pump(client, server)
			go pump(server, client)
			return
		}
	}
	client.Close()
}

func pump(from, to net.Conn) {
	io.Copy(to, from)
	from.Close()
	to.Close()
}

// use chooses the nodes, and resets the connections to all others.
func (b *balancer) use(nodes ...*harness.Node) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.nodes = nodes
	for client, n := range b.open {
		if !slices.Contains(nodes, n) {
			client.Close()
			delete(b.open, client)
		}
	}
}
