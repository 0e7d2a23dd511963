// Package ftp serves portals over FTP with explicit TLS, in passive mode only.
package ftp

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"time"

	ftpserver "github.com/fclairamb/ftpserverlib"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/internal/conns"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// Config holds the settings and dependencies of a server.
type Config struct {
	TLS *tls.Config
	// FirstPort and LastPort are the range of ports for data connections. Default: any free port.
	FirstPort, LastPort int
	// PublicAddress is the IPv4 address that PASV announces. Default: the one that the client has connected to.
	PublicAddress  string
	MaxConnections int           // for commands; default 1024
	IdleTimeout    time.Duration // without a command or data; default 5 minutes
	Portals        fabric.Portals
	Logins         *login.Service
	Log            *slog.Logger
	Meter          *observe.Meter // may be nil
}

// server implements ftpserver.MainDriver, and the net.Listener of its control connections.
type server struct {
	Config
	*conns.Listener
	ctx     context.Context
	tree    *userfs.Tree
	running sync.WaitGroup // clients

	mu       sync.Mutex // guards the fields below
	clients  map[[2]string]*client
	signedIn map[netip.Addr]int // clients by address
}

// client is a control connection.
type client struct {
	*conns.Conn
	signInTimer  *time.Timer
	signedIn     bool
	transferring sync.Mutex               // held while a file is open
	secured      atomic.Pointer[tls.Conn] // known from the command USER on
}

// lastReplyTime bounds the wait for a client that does not read its replies.
const lastReplyTime = 5 * time.Second

// closeForOutage answers the current command with 421 and closes the connection. The library has only permanent codes for
// a driver's errors, which clients do not retry and often report as a missing file.
func (c *client) closeForOutage(message string) {
	if secured := c.secured.Load(); secured != nil {
		secured.SetWriteDeadline(time.Now().Add(lastReplyTime))
		fmt.Fprintf(secured, "%d %s\r\n", ftpserver.StatusServiceNotAvailable, message) // the connection ends either way
	}
	c.Close()
}

// Read implements net.Conn.
func (c *client) Read(p []byte) (int, error) {
	defer c.Touch()
	return c.Conn.Read(p)
}

// Serve answers clients until ctx ends. Then it closes their connections and returns nil.
func Serve(ctx context.Context, l net.Listener, cfg Config) error {
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, conns.DefaultIdle)
	ctx, cancel := context.WithCancel(ctx)
	s := &server{
		Config: cfg, Listener: conns.Limit(ctx, l, cfg.MaxConnections, cfg.Log), ctx: ctx,
		tree: userfs.NewTree(cfg.Portals, "ftp", cfg.Meter), clients: map[[2]string]*client{}, signedIn: map[netip.Addr]int{},
	}
	defer s.running.Wait()
	defer cancel()
	library := ftpserver.NewFtpServer(s)
	library.Logger = slog.New(panicWatch{})
	return library.ListenAndServe()
}

// ends identifies a connection. The library does not show us the connection of a client, only its addresses.
func ends(c interface {
	LocalAddr() net.Addr
	RemoteAddr() net.Addr
}) [2]string {
	return [2]string{c.LocalAddr().String(), c.RemoteAddr().String()}
}

func hostOf(a net.Addr) netip.Addr {
	hostPort, _ := netip.ParseAddrPort(a.String())
	return hostPort.Addr().Unmap()
}

// Accept implements net.Listener.
func (s *server) Accept() (net.Conn, error) {
	conn, err := s.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c := &client{Conn: conn.(*conns.Conn), signInTimer: time.AfterFunc(conns.SignInTime, func() { conn.Close() })}
	c.CloseWhenIdle(s.IdleTimeout)
	s.running.Add(1)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.clients[ends(c)] = c
	return c, nil
}

// GetSettings implements ftpserver.MainDriver.
func (s *server) GetSettings() (*ftpserver.Settings, error) {
	settings := &ftpserver.Settings{
		Listener: s, PublicHost: s.PublicAddress, Banner: "spokefs",
		TLSRequired: ftpserver.MandatoryEncryption, DisableActiveMode: true, DefaultTransferType: ftpserver.TransferTypeBinary,
		IdleTimeout: -1, // the library's timer would also end transfers that take longer
	}
	if s.FirstPort != 0 {
		settings.PassiveTransferPortRange = &ftpserver.PortRange{Start: s.FirstPort, End: s.LastPort}
	}
	return settings, nil
}

// GetTLSConfig implements ftpserver.MainDriver.
func (s *server) GetTLSConfig() (*tls.Config, error) { return s.TLS, nil }

// ClientConnected implements ftpserver.MainDriver.
func (s *server) ClientConnected(cc ftpserver.ClientContext) (string, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	c := s.clients[ends(cc)]
	if c == nil { // the client has already replaced this connection by one from the same port
		return "try again", net.ErrClosed
	}
	delete(s.clients, ends(cc))
	cc.SetExtra(c)
	return "spokefs", nil
}

// ClientDisconnected implements ftpserver.MainDriver.
func (s *server) ClientDisconnected(cc ftpserver.ClientContext) {
	c, ok := cc.Extra().(*client)
	if !ok {
		s.running.Done()
		return
	}
	context.AfterFunc(c.Context(), func() { // the library does not wait for a transfer
		c.transferring.Lock()
		defer c.transferring.Unlock()
		s.running.Done()
	})
	c.signInTimer.Stop()
	if c.signedIn {
		s.countSignedIn(c, -1)
	}
}

func (s *server) countSignedIn(c *client, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	host := hostOf(c.RemoteAddr())
	if s.signedIn[host] += n; s.signedIn[host] == 0 {
		delete(s.signedIn, host)
	}
}

// VerifyConnection implements ftpserver.MainDriverExtensionTLSVerifier, the only way to get at the encrypted connection.
// It signs nobody in.
func (s *server) VerifyConnection(cc ftpserver.ClientContext, _ string, secured *tls.Conn) (ftpserver.ClientDriver, error) {
	cc.Extra().(*client).secured.Store(secured)
	return nil, nil
}

// AuthUser implements ftpserver.MainDriver. After an error, the library closes the connection.
func (s *server) AuthUser(cc ftpserver.ClientContext, user, password string) (ftpserver.ClientDriver, error) {
	c := cc.Extra().(*client)
	if c.signedIn {
		return nil, errors.New("already signed in")
	}
	session, err := s.Logins.WithSecret(c.Context(), "ftp", login.Request{User: user, Secret: password, From: c.RemoteAddr().String()})
	switch {
	case login.RetryAfter(err) > 0:
		return nil, err
	case errors.Is(err, fabric.Denied):
		return nil, errors.New("wrong user name or password, or the user has no access to files")
	case err != nil:
		err = errors.New("the hub cannot be reached to check the password; try again")
		c.closeForOutage(err.Error())
		return nil, err
	}
	c.signInTimer.Stop()
	c.signedIn = true
	s.Log.Info("signed in", "protocol", "ftp", "user", session.Name, "from", c.RemoteAddr().String())
	s.countSignedIn(c, 1)
	ctx, stop := s.Logins.Watch(c.Context(), session)
	context.AfterFunc(ctx, func() {
		stop()
		c.Close()
	})
	fs := s.tree.As(session.User).From(c.RemoteAddr().String()).HidingLinks()
	cc.SetPath(fs.Home(ctx))
	return &driver{ctx: caller.WithWaiting(ctx, c.Waiting), conn: c, command: cc.GetLastCommand, fs: fs}, nil
}

// WrapPassiveListener implements ftpserver.MainDriverExtensionPassiveWrapper.
func (s *server) WrapPassiveListener(l net.Listener) (net.Listener, error) {
	return dataListener{l, s}, nil
}

// dataListener ignores hosts that have not signed in, so that a port scan does not break a transfer. The library then
// checks that the host is that of the control connection.
type dataListener struct {
	net.Listener
	s *server
}

// Accept implements net.Listener.
func (l dataListener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		l.s.mu.Lock()
		known := l.s.signedIn[hostOf(conn.RemoteAddr())] > 0
		l.s.mu.Unlock()
		if known {
			return &dataConn{conn, l.s.IdleTimeout, context.AfterFunc(l.s.ctx, func() { conn.Close() })}, nil
		}
		conn.Close()
	}
}

// dataConn is a data connection that fails when it makes no progress, or when the server stops.
type dataConn struct {
	net.Conn
	idle time.Duration
	stop func() bool
}

// Read implements net.Conn.
func (c *dataConn) Read(p []byte) (int, error) {
	c.SetReadDeadline(time.Now().Add(c.idle))
	return c.Conn.Read(p)
}

// Write implements net.Conn.
func (c *dataConn) Write(p []byte) (int, error) {
	c.SetWriteDeadline(time.Now().Add(c.idle))
	return c.Conn.Write(p)
}

// Close implements net.Conn.
func (c *dataConn) Close() error {
	c.stop()
	return c.Conn.Close()
}
