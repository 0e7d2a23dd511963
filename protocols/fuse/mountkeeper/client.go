package mountkeeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"syscall"
	"time"
)

// redialEvery is how often a spoke looks for a keeper while it has none.
const redialEvery = 200 * time.Millisecond

// errNoKeeper means that no keeper is running.
var errNoKeeper = errors.New("no keeper is running")

// Client is a spoke's connection to its keeper. It does not own the files of the mounts that it is given.
type Client struct {
	socket  string
	log     *slog.Logger
	granted chan struct{} // closed once a keeper has agreed that the spoke may stop
	closed  chan struct{}

	mu      sync.Mutex // guards the fields below, and orders what is sent
	conn    *net.UnixConn
	mounts  map[string]Mount
	leaving bool
}

// Connect returns a client, and the mounts that the keeper holds for this spoke. The caller must close their files. It
// is no error if no keeper is running.
func Connect(socket string, log *slog.Logger) (*Client, []Mount, error) {
	conn, held, err := dial(socket)
	if err != nil && !errors.Is(err, errNoKeeper) {
		return nil, nil, fmt.Errorf("mount keeper at %s: %w", socket, err)
	}
	c := &Client{socket: socket, log: log, conn: conn, mounts: map[string]Mount{},
		granted: make(chan struct{}), closed: make(chan struct{})}
	return c, held, nil
}

// dial connects to a keeper and receives its mounts.
func dial(socket string) (*net.UnixConn, []Mount, error) {
	c, err := net.DialUnix("unixpacket", nil, &net.UnixAddr{Name: socket})
	if errors.Is(err, syscall.ENOENT) || errors.Is(err, syscall.ECONNREFUSED) {
		return nil, nil, errNoKeeper
	} else if err != nil {
		return nil, nil, err
	}
	held, err := receiveOffer(c)
	if err != nil {
		closeAll(held)
		c.Close()
		return nil, nil, err
	}
	return c, held, nil
}

func receiveOffer(c *net.UnixConn) (held []Mount, err error) {
	if err := checkPeer(c); err != nil {
		return nil, err
	}
	c.SetReadDeadline(time.Now().Add(turnTime + 2*sendTimeout))
	defer c.SetReadDeadline(time.Time{})
	for {
		switch m, err := receive(c); {
		case isHangUp(err): // the keeper was stopping
			return held, errNoKeeper
		case err != nil:
			return held, err
		case m.Kind == kindPut:
			held = append(held, m.mount())
		case m.Kind == kindBusy:
			return held, errors.New("it serves another spoke; give each spoke a keeper of its own")
		case m.Kind == kindReady:
			return held, nil
		}
	}
}

func closeAll(mounts []Mount) {
	for _, m := range mounts {
		m.Close()
	}
}

// Put gives a mount to the keeper, or to the next one. Its files must stay open until Drop or Close.
func (c *Client) Put(m Mount) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if _, known := c.mounts[m.Key]; !known && len(c.mounts) >= MaxMounts {
		return fmt.Errorf("the mount keeper holds at most %d mounts", MaxMounts)
	}
	c.mounts[m.Key] = m
	c.sendLocked(put(m))
	return nil
}

// Drop makes the keeper forget a mount.
func (c *Client) Drop(key string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mounts, key)
	c.sendLocked(message{Kind: kindDrop, Key: key})
}

// sendLocked closes a connection that fails. The next one starts with all mounts.
func (c *Client) sendLocked(m message) {
	if c.conn != nil && send(c.conn, m) != nil {
		c.conn.Close()
	}
}

// Start tells the keeper to forget the mounts from Connect that were not put again. From then on, the client follows
// the keeper over its restarts.
func (c *Client) Start() {
	c.mu.Lock()
	conn := c.conn
	c.sendLocked(message{Kind: kindReady})
	c.mu.Unlock()
	go func() {
		for ; ; conn = nil {
			if conn == nil {
				if conn = c.redial(); conn == nil {
					return
				}
			}
			c.listen(conn)
		}
	}()
}

// listen reads from a connection until it ends.
func (c *Client) listen(conn *net.UnixConn) {
	defer conn.Close()
	for {
		m, err := receive(conn)
		if err != nil {
			return
		}
		m.mount().Close()
		if m.Kind == kindLeave && !isClosed(c.granted) {
			close(c.granted)
		}
	}
}

// redial waits for a keeper and gives it all mounts. It returns nil after Close.
func (c *Client) redial() *net.UnixConn {
	for reported := ""; !isClosed(c.closed); time.Sleep(redialEvery) {
		conn, held, err := dial(c.socket)
		if err == nil {
			closeAll(held) // we have these, or have dropped them
			return c.adopt(conn)
		}
		if err.Error() != reported {
			reported = err.Error()
			c.log.Warn("mounts will not survive a restart until the mount keeper is reached", "socket", c.socket, "err", err)
		}
	}
	return nil
}

func (c *Client) adopt(conn *net.UnixConn) *net.UnixConn {
	c.mu.Lock()
	defer c.mu.Unlock()
	if isClosed(c.closed) {
		conn.Close()
		return nil
	}
	c.conn = conn
	for _, m := range c.mounts {
		c.sendLocked(put(m))
	}
	if c.sendLocked(message{Kind: kindReady}); c.leaving {
		c.sendLocked(message{Kind: kindLeave})
	}
	c.log.Info("connected to the mount keeper", "mounts", len(c.mounts))
	return conn
}

// Leave reports whether a keeper holds all mounts and will stay until the next spoke has them. It waits for one until
// ctx ends, unless there are no mounts.
func (c *Client) Leave(ctx context.Context) bool {
	c.mu.Lock()
	c.leaving = true
	c.sendLocked(message{Kind: kindLeave})
	none := len(c.mounts) == 0
	c.mu.Unlock()
	if none {
		return true
	}
	select {
	case <-c.granted:
		return true
	case <-ctx.Done():
		return false
	}
}

// Close disconnects. The keeper keeps the mounts that were not dropped.
func (c *Client) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !isClosed(c.closed) {
		close(c.closed)
	}
	if c.conn != nil {
		c.conn.Close()
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}
