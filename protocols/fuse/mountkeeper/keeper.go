package mountkeeper

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// Config has a keeper's time limits.
type Config struct {
	// Hold is how long mounts are kept while no spoke is connected. Their requests wait meanwhile, and fail afterwards.
	Hold time.Duration
	// Wait is how long a keeper that is told to stop waits for a spoke to take the mounts.
	Wait time.Duration
}

// Keeper holds the mounts of one spoke at a time.
type Keeper struct {
	listener *net.UnixListener
	lock     *os.File
	log      *slog.Logger

	// Only Serve uses these.
	mounts  map[string]Mount
	offered map[string]bool // the mounts that the spoke has not yet confirmed
	spoke   *net.UnixConn   // nil if none is connected
	backed  bool            // the spoke holds all mounts, and has not asked to stop
}

// Listen creates the socket. It replaces the socket of a keeper that has ended.
func Listen(socket string, log *slog.Logger) (k *Keeper, err error) {
	if err := os.MkdirAll(filepath.Dir(socket), 0o700); err != nil {
		return nil, err
	}
	lock, err := os.OpenFile(socket+".lock", os.O_CREATE|os.O_RDWR|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			lock.Close()
		}
	}()
	if unix.Flock(int(lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return nil, fmt.Errorf("another process keeps mounts at %s", socket)
	}
	if info, err := os.Lstat(socket); err == nil && info.Mode().Type() != os.ModeSocket {
		return nil, fmt.Errorf("%s exists and is not a socket", socket)
	}
	os.Remove(socket)
	l, err := net.ListenUnix("unixpacket", &net.UnixAddr{Name: socket})
	if err != nil {
		return nil, err
	}
	return &Keeper{listener: l, lock: lock, log: log, mounts: map[string]Mount{}}, nil
}

// event is a new connection, a message on it, or its end.
type event struct {
	connected *net.UnixConn
	message   message
	err       error
}

// Serve keeps mounts until ctx has ended and a spoke holds them too. It returns an error if mounts end with it.
func (k *Keeper) Serve(ctx context.Context, cfg Config) error {
	events, done := make(chan event), make(chan struct{})
	defer k.close()
	defer close(done)
	go k.accept(events, done)
	stop := ctx.Done()
	var waited, held <-chan time.Time
	for stop != nil || !k.backed && k.alive() > 0 {
		select {
		case <-stop:
			stop, waited = nil, time.After(cfg.Wait)
			if !k.backed && k.alive() > 0 {
				k.log.Info("waiting for a spoke to take the mounts before stopping", "mounts", len(k.mounts), "for", cfg.Wait)
			}
		case <-waited:
			return fmt.Errorf("no spoke took %d mounts within %v, so they have ended", len(k.mounts), cfg.Wait)
		case <-held:
			if k.alive() > 0 {
				k.log.Error("no spoke has come back; ending its mounts", "mounts", len(k.mounts), "after", cfg.Hold)
				k.dropAll()
			}
		case e := <-events:
			if k.handle(e); k.spoke != nil {
				held = nil
			} else {
				held = time.After(cfg.Hold)
			}
		}
	}
	return nil
}

// turnTime is how long a new connection waits for the end of the previous one, whose process may have just exited.
const turnTime = 5 * time.Second

// accept reports the events of one connection after another.
func (k *Keeper) accept(events chan<- event, done <-chan struct{}) {
	turn := make(chan struct{}, 1)
	for {
		c, err := k.listener.AcceptUnix()
		if errors.Is(err, net.ErrClosed) {
			return
		} else if err != nil {
			k.log.Warn("cannot accept a connection", "err", err)
			time.Sleep(time.Second)
			continue
		}
		if err := checkPeer(c); err != nil {
			k.log.Warn("refused a connection", "err", err)
			c.Close()
			continue
		}
		select {
		case turn <- struct{}{}:
			go func() {
				defer func() { <-turn }()
				relay(c, events, done)
			}()
		case <-time.After(turnTime):
			send(c, message{Kind: kindBusy})
			c.Close()
		}
	}
}

// relay turns a connection into events.
func relay(c *net.UnixConn, events chan<- event, done <-chan struct{}) {
	defer c.Close()
	for e := (event{connected: c}); ; {
		select {
		case events <- e:
		case <-done:
			e.message.mount().Close()
			return
		}
		if e.err != nil {
			return
		}
		m, err := receive(c)
		e = event{message: m, err: err}
	}
}

func (k *Keeper) handle(e event) {
	switch m := e.message; {
	case e.connected != nil:
		k.spoke = e.connected
		k.offer()
	case e.err != nil:
		if !isHangUp(e.err) {
			k.log.Warn("lost the connection to the spoke", "err", e.err)
		}
		k.spoke, k.backed = nil, false
		k.log.Info("the spoke has gone", "mounts", k.alive())
	case m.Kind == kindPut:
		if k.drop(m.Key); len(k.mounts) < MaxMounts {
			k.mounts[m.Key] = m.mount()
		} else {
			m.mount().Close()
		}
	case m.Kind == kindDrop:
		k.drop(m.Key)
	case m.Kind == kindReady:
		for key := range k.offered {
			k.drop(key)
		}
		k.backed = true
		k.log.Info("a spoke is connected", "mounts", len(k.mounts))
	case m.Kind == kindLeave:
		k.backed = false
		send(k.spoke, message{Kind: kindLeave})
	}
}

// offer sends all mounts to a new spoke. If that fails, the connection is closed, which is the next event.
func (k *Keeper) offer() {
	var err error
	k.alive()
	k.offered = map[string]bool{}
	for key, m := range k.mounts {
		if k.offered[key] = true; err == nil {
			err = send(k.spoke, put(m))
		}
	}
	if err != nil || send(k.spoke, message{Kind: kindReady}) != nil {
		k.spoke.Close()
	}
}

// alive drops the mounts that have ended, and counts the others.
func (k *Keeper) alive() int {
	for key, m := range k.mounts {
		if m.ended() {
			k.drop(key)
		}
	}
	return len(k.mounts)
}

func (k *Keeper) drop(key string) {
	k.mounts[key].Close()
	delete(k.mounts, key)
	delete(k.offered, key)
}

func (k *Keeper) dropAll() {
	for key := range k.mounts {
		k.drop(key)
	}
}

func (k *Keeper) close() {
	k.listener.Close()
	if k.spoke != nil {
		k.spoke.Close()
	}
	k.dropAll()
	k.lock.Close()
}
