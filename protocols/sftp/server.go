// Package sftp serves portals over SFTP version 3. Its SSH server offers nothing else: no shell, commands or forwarding.
package sftp

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/fabric/caller"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/protocols/internal/conns"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

const (
	maxAuthTries = 20 // per connection; an agent offers all its keys
	maxChannels  = 10 // per connection
)

// Config holds the settings and dependencies of a server.
type Config struct {
	HostKey        ssh.Signer
	MaxConnections int           // default 1024
	IdleTimeout    time.Duration // without an SFTP request; default 5 minutes
	Portals        fabric.Portals
	Logins         *login.Service
	Log            *slog.Logger
	Meter          *observe.Meter // may be nil
}

type server struct {
	Config
	tree *userfs.Tree
}

// Serve answers clients until ctx ends. Then it closes their connections and returns nil.
func Serve(ctx context.Context, l net.Listener, cfg Config) error {
	cfg.IdleTimeout = cmp.Or(cfg.IdleTimeout, conns.DefaultIdle)
	s := &server{cfg, userfs.NewTree(cfg.Portals, "sftp", cfg.Meter)}
	var clients sync.WaitGroup
	defer clients.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	limited := conns.Limit(ctx, l, cfg.MaxConnections, cfg.Log)
	for {
		conn, err := limited.Accept()
		if ctx.Err() != nil {
			return nil
		} else if err != nil {
			return err
		}
		clients.Go(func() { s.serveConn(conn.(*conns.Conn)) })
	}
}

// sessionKey is the key of the *login.Session in ssh.Permissions.ExtraData.
type sessionKey struct{}

func (s *server) sshConfig(ctx context.Context, ciphers []string) *ssh.ServerConfig {
	permit := func(session *login.Session, err error) (*ssh.Permissions, error) {
		switch {
		case err == nil:
			return &ssh.Permissions{ExtraData: map[any]any{sessionKey{}: session}}, nil
		case login.RetryAfter(err) > 0:
			return nil, &ssh.BannerError{Err: err, Message: err.Error() + "\n"}
		case !errors.Is(err, fabric.Denied):
			return nil, &ssh.BannerError{Err: err, Message: "the hub cannot be reached to check the password; try again\n"}
		}
		return nil, err
	}
	supported := ssh.SupportedAlgorithms()
	conf := &ssh.ServerConfig{
		ServerVersion:           serverVersion,
		MaxAuthTries:            maxAuthTries,
		Config:                  ssh.Config{KeyExchanges: supported.KeyExchanges, Ciphers: ciphers, MACs: supported.MACs},
		PublicKeyAuthAlgorithms: supported.PublicKeyAuths,
		PublicKeyCallback: func(c ssh.ConnMetadata, key ssh.PublicKey) (*ssh.Permissions, error) {
			return permit(s.Logins.WithKey(c.User(), ssh.FingerprintSHA256(key)))
		},
		PasswordCallback: func(c ssh.ConnMetadata, password []byte) (*ssh.Permissions, error) {
			return permit(s.Logins.WithSecret(ctx, "sftp", login.Request{
				User: c.User(), Secret: string(password), From: c.RemoteAddr().String(),
			}))
		},
	}
	conf.AddHostKey(s.HostKey)
	return conf
}

func (s *server) serveConn(conn *conns.Conn) {
	defer conn.Close()
	greeted, ciphers := chooseCiphers(conn, time.Now().Add(conns.SignInTime))
	client, channels, requests, err := ssh.NewServerConn(greeted, s.sshConfig(conn.Context(), ciphers))
	if err != nil {
		// The first error is that of the method "none".
		if refused, ok := errors.AsType[*ssh.ServerAuthError](err); ok && len(refused.Errors) > 1 {
			s.Log.Info("an SFTP client left without signing in",
				"from", conn.RemoteAddr().String(), "err", refused.Errors[len(refused.Errors)-1])
		}
		return
	}
	conn.SetDeadline(time.Time{})
	conn.CloseWhenIdle(s.IdleTimeout)
	session := client.Permissions.ExtraData[sessionKey{}].(*login.Session)
	s.Log.Info("signed in", "protocol", "sftp", "user", session.Name, "from", conn.RemoteAddr().String())
	ctx, stop := s.Logins.Watch(caller.WithWaiting(conn.Context(), waiting(conn, client)), session)
	context.AfterFunc(ctx, func() { conn.Close() })
	go ssh.DiscardRequests(requests)

	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	slots := make(chan struct{}, maxChannels)
	for offered := range channels {
		if offered.ChannelType() != "session" {
			offered.Reject(ssh.Prohibited, "this server offers only SFTP")
			continue
		}
		select {
		case slots <- struct{}{}:
			running.Go(func() {
				defer func() { <-slots }()
				s.serveChannel(ctx, conn, offered, s.tree.As(session.User).From(conn.RemoteAddr().String()))
			})
		default:
			offered.Reject(ssh.ResourceShortage, "too many sessions on this connection")
		}
	}
}

// probeTime is how long a client has to show that it is still there.
const probeTime = 15 * time.Second

// waiting asks a silent client for a sign of life. SFTP has no temporary error that would make it repeat a request.
func waiting(conn *conns.Conn, client ssh.Conn) caller.Waiting {
	return func(within time.Duration) bool {
		if conn.Waiting(within) {
			return true
		}
		defer time.AfterFunc(probeTime, func() { conn.Close() }).Stop()
		_, _, err := client.SendRequest("keepalive@openssh.com", true, nil) // a refusal is an answer too
		return err == nil
	}
}

// serveChannel waits for the request that starts SFTP, and serves it.
func (s *server) serveChannel(ctx context.Context, conn *conns.Conn, offered ssh.NewChannel, fs userfs.FS) {
	channel, requests, err := offered.Accept()
	if err != nil {
		return
	}
	defer channel.Close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for r := range requests {
		var subsystem struct{ Name string }
		isSFTP := r.Type == "subsystem" && ssh.Unmarshal(r.Payload, &subsystem) == nil && subsystem.Name == "sftp"
		isCommand := r.Type == "shell" || r.Type == "exec"
		r.Reply(isSFTP || isCommand, nil) // a command is accepted only so that the client shows why it fails
		if !isSFTP && !isCommand {
			continue
		}
		go func() {
			ssh.DiscardRequests(requests)
			cancel() // the client has closed the channel, though it may keep the connection
		}()
		exit := struct{ Status uint32 }{1}
		if isCommand {
			channel.Stderr().Write([]byte("This server offers only SFTP. With scp before OpenSSH 9.0, use scp -s.\r\n"))
		} else if err := serveSFTP(ctx, channel, conn, fs); err == nil {
			exit.Status = 0
		}
		channel.SendRequest("exit-status", false, ssh.Marshal(exit))
		return
	}
}
