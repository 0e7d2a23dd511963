package sitecache

import (
	"context"
	"encoding/binary"
	"log/slog"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
)

// Membership runs over the same port and certificates as the chunks, so a site needs no UDP and no shared key.

func (s *Site) gossipConfig() *memberlist.Config {
	c := memberlist.DefaultLANConfig()
	c.Name, c.Transport, c.Delegate, c.Events = s.cfg.Name, transport{s}, delegate{s}, delegate{s}
	c.TCPTimeout = 3 * time.Second
	c.DisableTcpPings = true                // the packets are TCP already
	c.EnableCompression = false             // it costs more than it saves on a LAN
	c.DeadNodeReclaimTime = time.Nanosecond // a pod comes back under its name at another address
	c.Logger = slog.NewLogLogger(s.deps.Log.Handler(), slog.LevelDebug)
	return c
}

// delegate publishes this node's share and start, and follows the other nodes.
type delegate struct{ s *Site }

// NodeMeta implements memberlist.Delegate.
func (d delegate) NodeMeta(int) []byte {
	meta := binary.BigEndian.AppendUint64(nil, uint64(d.s.self.Load().weight))
	return binary.BigEndian.AppendUint64(meta, uint64(d.s.started.Unix()))
}

// The rest of memberlist.Delegate is for messages of our own, and there are none.
func (delegate) NotifyMsg([]byte)                {}
func (delegate) GetBroadcasts(int, int) [][]byte { return nil }
func (delegate) LocalState(bool) []byte          { return nil }
func (delegate) MergeRemoteState([]byte, bool)   {}

// NotifyJoin implements memberlist.EventDelegate.
func (d delegate) NotifyJoin(n *memberlist.Node) {
	if n.Name != d.s.cfg.Name {
		d.s.deps.Log.Info("a node has joined the site", "node", n.Name, "address", n.Address())
	}
	d.NotifyUpdate(n)
}

// NotifyUpdate implements memberlist.EventDelegate.
func (d delegate) NotifyUpdate(n *memberlist.Node) {
	if n.Name != d.s.cfg.Name && len(n.Meta) >= 16 {
		bytes := max(0, int64(binary.BigEndian.Uint64(n.Meta)))
		started := time.Unix(int64(binary.BigEndian.Uint64(n.Meta[8:])), 0)
		d.s.setPeer(n.Name, &peer{site: d.s, name: n.Name, addr: n.Address(), share: shareOf(n.Name, bytes), started: started})
	}
}

// NotifyLeave implements memberlist.EventDelegate.
func (d delegate) NotifyLeave(n *memberlist.Node) {
	if n.Name != d.s.cfg.Name {
		d.s.deps.Log.Info("a node has left the site", "node", n.Name)
		d.s.setPeer(n.Name, nil)
	}
}

// transport implements memberlist.Transport.
type transport struct{ s *Site }

func (t transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	addr := t.s.cfg.Advertise
	return addr.Addr().AsSlice(), int(addr.Port()), nil
}

// WriteTo sends a packet in the background. Like a datagram, it may be lost.
func (t transport) WriteTo(p []byte, addr string) (time.Time, error) {
	packet := append(binary.BigEndian.AppendUint16([]byte{opPacket}, uint16(len(p))), p...)
	go func() {
		if c, _, err := t.s.conns.get(t.s.ctx, addr); err == nil {
			t.s.conns.release(c, c.send(packet))
		}
	}()
	return time.Now(), nil
}

func (t transport) DialTimeout(addr string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(t.s.ctx, timeout)
	defer cancel()
	c, err := t.s.conns.connect(ctx, addr)
	if err != nil {
		return nil, err
	}
	if err := c.send([]byte{opStream}); err != nil {
		c.Close()
		return nil, err
	}
	return c, c.SetDeadline(time.Time{})
}

func (t transport) PacketCh() <-chan *memberlist.Packet { return t.s.packets }
func (t transport) StreamCh() <-chan net.Conn           { return t.s.streams }
func (transport) Shutdown() error                       { return nil }
