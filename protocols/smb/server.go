package smb

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/access/login"
	"github.com/spokefs/spokefs/internal/atomicfile"
	"github.com/spokefs/spokefs/internal/retry"
)

// Config configures a Server.
type Config struct {
	// Listen is the address of smbd. Its port must not be 0.
	Listen netip.AddrPort
	// RequireEncryption refuses clients that do not encrypt. Others must sign, and may encrypt.
	RequireEncryption bool
	// MaxConnections limits the clients, each of which takes a process. Default 1024.
	MaxConnections int
	// Users returns the users by name.
	Users func() map[string]*login.User
	// Mount mounts a portal with FUSE, from the calling thread. wait returns once the mount has been ended.
	Mount func(p fabric.Portal, dir string) (wait func(), err error)
	// SnapshotTimes returns when the snapshots of a portal's namespace were taken, by name.
	SnapshotTimes func(ctx context.Context, portal string) (map[string]fabric.Time, error)
}

const (
	// updateEvery bounds how long Samba lags behind the portals and users.
	updateEvery = time.Second
	// tidyEvery is the time between removals of the files of ended connections.
	tidyEvery = time.Minute
	// startTime is how long smbd may take to listen.
	startTime = time.Minute
	// maxRestartPause is the longest pause before smbd is started again.
	maxRestartPause = 30 * time.Second
)

// Status describes a Server.
type Status struct {
	Running       bool
	Shares, Users int
	Restarts      int
	Problems      []string
}

// Server supervises smbd.
type Server struct {
	cfg     Config
	portals fabric.Portals
	log     *slog.Logger
	status  atomic.Pointer[Status]

	// The rest belongs to the sandbox's goroutine.
	programs   programs
	mounts     map[string]*mount // by portal
	retired    []*mount          // replaced in the last update; smbd may not have read that yet
	lastMount  int
	tickets    tickets
	plan       plan
	generation int // of the plan; 0 before the first
	rights     rights
	daemon     *daemon
	restarts   int
	pause      time.Duration // before the next restart
	restartAt  time.Time     // zero while smbd runs
	tidied     time.Time
}

// mount is a portal's mount in the sandbox. It follows who may do what, but needs a successor for other changes.
type mount struct {
	portal fabric.Portal
	number int
	root   fabric.Ino
	wait   func()
}

// New returns a server that has not started.
func New(cfg Config, portals fabric.Portals, log *slog.Logger) *Server {
	cfg.MaxConnections = cmp.Or(cfg.MaxConnections, 1024)
	s := &Server{cfg: cfg, portals: portals, log: log, mounts: map[string]*mount{}}
	s.status.Store(&Status{})
	return s
}

// Status may be called at any time.
func (s *Server) Status() Status { return *s.status.Load() }

// Serve runs smbd until ctx ends, and calls ready once it accepts connections. It fails only before that: later on,
// it starts smbd again whenever it ends.
func (s *Server) Serve(ctx context.Context, ready func()) (err error) {
	if s.programs, err = findSamba(); err != nil {
		return err
	}
	return inSandbox(func() error {
		defer s.stop()
		if err := hideHelpers(s.programs.helpers); err != nil {
			return fmt.Errorf("cannot turn off Samba's services for accounts: %w", err)
		}
		problems, err := s.update()
		if err == nil {
			err = s.start(ctx)
		}
		if err != nil {
			return err
		}
		s.report(problems)
		ready()
		for retry.Sleep(ctx, updateEvery) { // a full pause, on which tickets and retired mounts rely
			s.step(ctx)
		}
		return nil
	})
}

// step brings Samba up to date, and keeps it running.
func (s *Server) step(ctx context.Context) {
	problems, err := s.update()
	if err != nil { // Samba must not go on with rights that have been withdrawn
		s.daemon.cmd.Process.Kill()
		s.report(append(problems, "SMB is down, because Samba's files cannot be written: "+err.Error()))
		return
	}
	if err := s.keepRunning(ctx); err != nil {
		problems = append(problems, "SMB is down, and will be started again: "+err.Error())
	} else {
		s.endStaleConnections()
	}
	s.report(problems)
}

func (s *Server) report(problems []string) {
	for _, problem := range problems {
		if !slices.Contains(s.Status().Problems, problem) {
			s.log.Warn("smb: " + problem)
		}
	}
	s.status.Store(&Status{
		Running: s.daemon.running(), Shares: len(s.plan.shares), Users: len(s.plan.accounts), Restarts: s.restarts, Problems: problems,
	})
}

// start starts smbd, and waits until it listens.
func (s *Server) start(ctx context.Context) error {
	// A new PID namespace reuses the numbers of the last one, and Samba would take its records for live ones.
	for _, dir := range []string{connectionsDir, home + "/pid", home + "/lock", home + "/private/msg.sock"} {
		entries, _ := os.ReadDir(dir)
		for _, e := range entries {
			if err := os.RemoveAll(filepath.Join(dir, e.Name())); err != nil {
				return err
			}
		}
	}
	d, err := startDaemon(s.programs, s.log)
	if err != nil {
		return err
	}
	s.daemon = d
	ctx, cancel := context.WithTimeout(ctx, startTime)
	defer cancel()
	for {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", dialAddress(s.cfg.Listen))
		if err == nil {
			return conn.Close()
		}
		select {
		case <-time.After(20 * time.Millisecond):
		case <-d.ended:
			return d.err
		case <-ctx.Done():
			d.cmd.Process.Kill()
			return fmt.Errorf("smbd does not listen: %w", err)
		}
	}
}

// keepRunning starts smbd again if it has ended, with growing pauses if it keeps ending. It returns why it is down.
func (s *Server) keepRunning(ctx context.Context) error {
	d := s.daemon
	if d.running() {
		return nil
	}
	if s.restartAt.IsZero() {
		s.pause = retry.Backoff{First: updateEvery, Max: maxRestartPause}.After(s.pause)
		if time.Since(d.started) > 2*maxRestartPause {
			s.pause = updateEvery
		}
		s.restartAt = time.Now().Add(s.pause)
	}
	if time.Now().Before(s.restartAt) {
		return d.err
	}
	s.restartAt = time.Time{}
	s.restarts++
	return s.start(ctx)
}

// stop ends smbd and the mounts. Samba keeps no data of its own, so it need not be asked.
func (s *Server) stop() {
	if s.daemon != nil {
		s.daemon.cmd.Process.Kill()
		select { // as the processes end, their files are closed and start to be published
		case <-s.daemon.ended:
		case <-time.After(fabric.Stuck):
		}
	}
	for _, m := range slices.AppendSeq(s.retired, maps.Values(s.mounts)) {
		s.unmount(m)
	}
	if s.daemon != nil {
		<-s.daemon.ended
	}
}

// update writes Samba's files if portals or users have changed.
func (s *Server) update() (problems []string, err error) {
	problems = s.updateMounts()
	mounts := slices.SortedFunc(maps.Values(s.mounts), func(a, b *mount) int { return a.number - b.number })
	p := makePlan(s.cfg.Users(), mounts)
	s.tickets.issue(&p)
	problems = append(problems, p.problems...)
	if s.generation > 0 && reflect.DeepEqual(p, s.plan) {
		return problems, nil
	}
	next := s.generation + 1
	// The passwords come last, so that no session begins without its ticket.
	err = errors.Join(
		atomicfile.Write("/etc/passwd", []byte(p.passwd()), 0o644),
		atomicfile.Write("/etc/group", []byte(p.group()), 0o644),
		atomicfile.Write(markFile, []byte(markScript), 0o644),
		atomicfile.Write(configFile, []byte(sambaConfig(s.cfg, s.programs, p, next)), 0o644),
	)
	if err == nil {
		err = atomicfile.Write(passwordFile, []byte(p.passwords()), 0o600)
	}
	if err != nil {
		return problems, err
	}
	s.plan, s.generation, s.rights = p, next, s.rights.next(p, next)
	if s.daemon != nil {
		s.daemon.order("reload")
	}
	return problems, nil
}

// updateMounts mounts the portals that allow SMB, and no others. A mount that is no longer needed stays until the next
// call, since smbd would refuse its clients for no reason until it has read its files again.
func (s *Server) updateMounts() (problems []string) {
	for _, m := range s.retired {
		s.unmount(m)
	}
	old := s.mounts
	s.mounts = map[string]*mount{}
	for _, name := range s.portals.Names() {
		p, err := s.portals.Portal(name)
		if err != nil || !p.Policy().Allows("smb") { // its directory may not be there yet
			continue
		}
		if problem := shareProblem(name); problem != "" {
			problems = append(problems, problem)
			continue
		}
		m := old[name]
		if m != nil && m.shows(p) {
			delete(old, name)
		} else if m, err = s.mount(p); err != nil {
			problems = append(problems, fmt.Sprintf("portal %q is not served over SMB: %v", name, err))
			continue
		}
		s.mounts[name] = m
	}
	s.retired = slices.Collect(maps.Values(old))
	return problems
}

// shows reports whether the mount has a portal's tree under its policy.
func (m *mount) shows(p fabric.Portal) bool {
	return m.portal.ID() == p.ID() && m.root == p.As(fabric.Root()).Root() && reflect.DeepEqual(m.portal.Policy(), p.Policy())
}

func (s *Server) mount(p fabric.Portal) (m *mount, err error) {
	s.lastMount++
	m = &mount{portal: p, number: s.lastMount, root: p.As(fabric.Root()).Root()}
	dir := mountDir(m.number)
	if err := os.Mkdir(dir, 0); err != nil { // without its mount it is closed to users
		return nil, err
	}
	if m.wait, err = s.cfg.Mount(newSharedPortal(p, s.cfg.SnapshotTimes), dir); err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	return m, nil
}

func (s *Server) unmount(m *mount) {
	dir := mountDir(m.number)
	if err := detach(dir); err != nil {
		s.log.Warn("smb: cannot unmount a share", "portal", m.portal.Name(), "err", err)
		return
	}
	m.wait()
	os.Remove(dir) // it is only in memory
}

// endStaleConnections ends the connections that were accepted under rights that have since changed.
func (s *Server) endStaleConnections() {
	entries, _ := os.ReadDir(connectionsDir) // after an error, the next step looks again
	stale := false
	for _, e := range entries {
		if c, ok := parseConnection(e.Name()); ok && !s.rights.allow(c) {
			s.daemon.order("end", c.pid)
			stale = true
		}
	}
	if stale || time.Since(s.tidied) > tidyEvery {
		s.daemon.order("tidy")
		s.tidied = time.Now()
	}
}
