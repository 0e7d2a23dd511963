package fuse

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fuse"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/observe"
	"github.com/spokefs/spokefs/internal/crash"
	"github.com/spokefs/spokefs/protocols/fuse/internal/copies"
)

// Config of a mount. WithDefaults fills zero fields.
type Config struct {
	// MaxBackground bounds the kernel's read-ahead and asynchronous requests. Default 256.
	MaxBackground int
	// ReadAheadKiB is the kernel's read-ahead window. Default 1024: few requests for a stream. A large file that
	// is not cached gets at most 128, since the window also sizes the read around a page fault.
	ReadAheadKiB int
	// Grace is how long a request that changes nothing goes on after its caller handled a signal; then it
	// answers EINTR if the node's lease has lapsed. Waits for locks end at once. Default fabric.Stuck, which outlasts a
	// change of the hub's leader.
	Grace time.Duration
	// Meter, if set, counts, times and traces requests.
	Meter *observe.Meter
	// ReadOnly makes the kernel refuse all changes, and so plan files too. Such a mount of a snapshot may turn to NoOpen by itself.
	ReadOnly bool
	// NoOpen lets the kernel open and close files without asking, which makes small files as fast as local ones. A file
	// that is removed or replaced then stops being readable at once. It needs a read-only portal.
	NoOpen bool
	// Passthrough is how many bytes of large files are kept as plain files, which the kernel reads itself. They lie in
	// the portal's cache where it has room, and otherwise in CopiesDir.
	// Those reads are not verified, and see other sites' changes only after the file's next open. It needs a read-only
	// portal, and excludes NoOpen. On a kernel without passthrough it has no effect.
	Passthrough int64
	CopiesDir   string
	// Stream makes readers of large files bypass the page cache, which saves a copy but sends every read to us. It
	// excludes NoOpen and Passthrough. Before Linux 6.6 it has no effect.
	Stream bool
	// Kept makes a mount that can outlive this process: see Mount.Kept. It needs root, and excludes Passthrough.
	// With NoOpen it needs the portal of a snapshot.
	Kept bool
	// KeptOpens must be set for New with Kept, and for Resume.
	KeptOpens *KeptOpens
	// OpensOwnFiles is for a process that opens files in its own mount. New then sends the request that makes that safe for
	// Go's poller. A process that is killed during a request to itself cannot exit until somebody aborts the mount.
	OpensOwnFiles bool
	// Portals, if set, lets a mount whose root was removed go on with the directory that takes its place.
	Portals fabric.Portals
	// Debug prints every request to standard error.
	Debug bool
}

// WithDefaults returns c with its zero fields filled.
func (c Config) WithDefaults() Config {
	if c.MaxBackground == 0 {
		c.MaxBackground = 256
	}
	if c.ReadAheadKiB == 0 {
		c.ReadAheadKiB = 1024
	}
	if c.Grace == 0 {
		c.Grace = fabric.Stuck
	}
	return c
}

// check refuses options that do not go together, or not with the portal.
func (c Config) check(portal fabric.Portal) error {
	var problem error
	switch {
	case c.NoOpen && c.Passthrough > 0:
		problem = errors.New("a mount cannot have both no-open and passthrough: mount the portal twice")
	case c.Stream && (c.NoOpen || c.Passthrough > 0):
		problem = errors.New("a mount with stream cannot have no-open or passthrough: mount the portal twice")
	case (c.NoOpen || c.Passthrough > 0) && !portal.Policy().ReadOnly:
		problem = errors.New("no-open and passthrough need a portal that was created with --read-only")
	case c.NoOpen && portal.Policy().Audit:
		problem = errors.New("no-open would hide reads from the portal's access audit")
	case c.Kept && (c.NoOpen && portal.Policy().SnapshotRoot == 0 || c.Passthrough > 0):
		problem = errors.New("a mount with passthrough, or with no-open on a live tree, cannot be kept over a restart")
	case c.Kept && os.Geteuid() != 0:
		problem = errors.New("only root can keep a mount over a restart")
	case c.Passthrough < 0 || c.Passthrough > 0 && c.Passthrough < copies.MinSize:
		problem = fmt.Errorf("passthrough needs at least %d MiB", copies.MinSize>>20)
	default:
		return nil
	}
	return &fabric.Error{Op: "mount " + portal.Name(), Code: fabric.Invalid, Err: problem}
}

// ErrUnavailable means that this machine cannot mount: no /dev/fuse, or no permission.
var ErrUnavailable = errors.New("FUSE is not available here")

// Available returns nil if this process can mount, and otherwise the reason.
func Available() error {
	f, err := os.OpenFile("/dev/fuse", os.O_RDWR, 0)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	f.Close()
	if os.Geteuid() != 0 {
		if _, err := exec.LookPath("fusermount3"); err != nil {
			return fmt.Errorf("%w: not root, and no fusermount3", ErrUnavailable)
		}
	}
	return nil
}

// Mount is one portal mounted on one directory.
type Mount struct {
	dir    string
	place  Place
	server *fuse.Server
	files  *files
	stop   func() // ends the watch, and removes the copies for passthrough
	once   sync.Once
	kept   *keptState // nil unless the mount can outlive this process
}

// New mounts a portal on dir, which must be a directory, and serves it until Unmount. Dead mounts
// that earlier processes left there are detached first.
func New(cfg Config, portal fabric.Portal, dir string, log *slog.Logger) (*Mount, error) {
	if err := Available(); err != nil {
		return nil, fmt.Errorf("fuse: %w", err)
	}
	if err := cfg.check(portal); err != nil {
		return nil, err
	}
	cfg = cfg.WithDefaults()
	cfg.ReadOnly = cfg.ReadOnly || cfg.NoOpen // nothing else could refuse an open for writing
	dir, real, err := mountPoint(dir)
	if err != nil {
		return nil, err
	}
	if newest(real).Dev == "" && holdsFiles(dir) { // another mount there is not asked
		log.Warn("the mount hides files in its directory; a program may have written them while nothing was mounted there", "dir", dir)
	}
	m := &Mount{dir: dir, files: newFiles(cfg, portal, log)}
	if cfg.Kept {
		err = m.mountKept(cfg)
	} else {
		err = m.mountPlain(cfg)
	}
	if err != nil {
		return nil, fmt.Errorf("fuse: mount on %s: %w", dir, err)
	}
	m.place = newest(real)
	m.files.startPassthrough(cfg)
	m.watch()
	go m.server.Serve()
	if cfg.OpensOwnFiles {
		if err := m.server.WaitMount(); err != nil {
			m.Unmount()
			return nil, fmt.Errorf("fuse: mount on %s: %w", dir, err)
		}
	}
	m.files.window.start(setReadAhead(m.place), cfg.ReadAheadKiB)
	return m, nil
}

// DetachDead detaches the dead mounts on a directory, as New does.
func DetachDead(dir string) error {
	_, _, err := mountPoint(dir)
	return err
}

// mountPoint detaches the dead mounts on a directory. It returns its absolute path, and that path without symbolic links.
func mountPoint(dir string) (abs, real string, err error) {
	if abs, err = filepath.Abs(dir); err != nil {
		return "", "", fmt.Errorf("fuse: %w", err)
	}
	st, err := os.Stat(abs)
	for errors.Is(err, syscall.ENOTCONN) { // there may be several on top of each other
		if err := detach(abs); err != nil {
			return "", "", err
		}
		st, err = os.Stat(abs)
	}
	if err != nil || !st.IsDir() {
		return "", "", fmt.Errorf("fuse: %s is not a directory: %w", abs, errors.Join(err, syscall.ENOTDIR))
	}
	if real, err = filepath.EvalSymlinks(abs); err != nil { // before the mount exists, so that it is not asked
		return "", "", fmt.Errorf("fuse: %w", err)
	}
	return abs, real, nil
}

func holdsFiles(dir string) bool {
	d, err := os.Open(dir)
	if err != nil {
		return false
	}
	defer d.Close()
	names, _ := d.Readdirnames(1)
	return len(names) > 0
}

// maxRequest is the most that one request reads or writes.
const maxRequest = 1 << 20

// checkModes makes the kernel check mode bits too: it never asks us before it opens a FIFO, connects to a socket, runs
// a program or follows a name that it has cached.
const checkModes = "default_permissions"

// mountPlain lets go-fuse make the mount.
func (m *Mount) mountPlain(cfg Config) error {
	root := os.Geteuid() == 0
	options := fuse.MountOptions{
		AllowOther: root, DirectMountStrict: root, DirectMount: root, Options: []string{checkModes},
		FsName: m.files.String(), Name: "spokefs",
	}
	if cfg.ReadOnly {
		options.Options = append(options.Options, "ro")
	}
	return m.newServer(cfg, m.dir, options)
}

// newServer answers the kernel's first request. target is a mount point, or a connection as "/dev/fd/N".
func (m *Mount) newServer(cfg Config, target string, o fuse.MountOptions) (err error) {
	fs := m.files
	o.MaxWrite = maxRequest
	o.MaxReadAhead = maxRequest
	o.MaxBackground = cfg.MaxBackground
	o.DisableSplice = true
	o.Debug = cfg.Debug
	o.Logger = slog.NewLogLogger(slog.DiscardHandler, slog.LevelDebug)
	o.PanicHandler = func(cause any) fuse.Status {
		crash.Recovered(cause)
		return fuse.EIO
	}
	o.ExtraCapabilities = fuse.CAP_DIRECT_IO_ALLOW_MMAP | fuse.CAP_ASYNC_DIO
	o.EnableLocks = !fs.readOnly
	if fs.frozen(fs.root()) { // a job lists all of a data set and reads a part, so the kernel should not keep an inode for each name
		o.ExtraCapabilities |= fuse.CAP_READDIRPLUS_AUTO
	}
	if m.server, err = fuse.NewServer(measure(fs, cfg.Meter), target, &o); err != nil {
		return err
	}
	fs.server = m.server
	fs.directMaps = m.server.KernelSettings().Flags64()&fuse.CAP_DIRECT_IO_ALLOW_MMAP != 0
	if fs.stream && !fs.directMaps {
		fs.log.Warn("the mount option stream has no effect before Linux 6.6", "dir", m.dir)
	}
	return nil
}

// CachesLargeFiles reports whether the mount shows a namespace, and Config.Stream would save its large files a copy.
func (m *Mount) CachesLargeFiles(namespace uint64) bool {
	f := m.files
	return f.portal.ID() == namespace && f.directMaps && !f.stream && f.passthrough == nil
}

// watch makes the mount follow the portal's invalidations until it stops.
func (m *Mount) watch() {
	from, unwatch := m.files.portal.Watch(m.files)
	ctx, cancel := context.WithCancel(context.Background())
	m.files.from, m.stop = from, func() {
		cancel()
		unwatch()
		m.files.stopPassthrough()
	}
	if f := m.files; f.noOpen.Load() || f.frozen(f.root()) && f.passthrough == nil {
		go func() {
			f.chooseNoOpen(ctx, m.place)
			f.reportUnseenOpens(ctx)
		}()
	}
}

// newest returns the latest mount on a directory. It does not stat the mount, because a process that waits for
// its own replies cannot be killed.
func newest(dir string) Place {
	table, _ := os.ReadFile("/proc/thread-self/mountinfo") // the thread may have a mount namespace of its own
	for _, p := range slices.Backward(places(string(table))) {
		if p.Dir == dir {
			return p
		}
	}
	return Place{Dir: dir}
}

// Dir is where it is mounted.
func (m *Mount) Dir() string { return m.dir }

// Place identifies the mount, so that another process can end it if this one is killed.
func (m *Mount) Place() Place { return m.place }

// Wait returns when the mount has ended, by Unmount or from outside.
func (m *Mount) Wait(ctx context.Context) {
	done := make(chan struct{})
	go func() { m.server.Wait(); close(done) }()
	select {
	case <-done:
	case <-ctx.Done():
	}
}

// Forget releases a mount that was ended from outside. Unmount then does nothing, because the directory may have
// another mount by now.
func (m *Mount) Forget() {
	m.once.Do(func() {
		m.stop()
		m.kept.close()
	})
}

// unmountTime bounds how long Unmount waits for the last request. A container that was started meanwhile may
// have a copy of the mount, and the kernel goes on asking for that.
const unmountTime = 5 * time.Second

// Unmount ends the mount. If processes have files open on it, or a container has a copy of it, it is taken
// out of the tree and ends with the last of them, or with this process.
func (m *Mount) Unmount() error {
	var err error
	m.once.Do(func() {
		defer m.kept.close()
		done := make(chan error, 1)
		go func() { done <- m.unmountAndWait() }()
		select {
		case err = <-done:
		case <-time.After(unmountTime):
			abort(m.place)
		}
		if err == nil {
			m.stop()
			return
		}
		m.files.stopPassthrough()
		go func() { // the files that are still open must learn of changes, and of the end of access
			m.server.Wait()
			m.stop()
		}()
		if os.Geteuid() == 0 {
			if err = unix.Unmount(m.dir, unix.MNT_DETACH); err == unix.EINVAL || err == unix.ENOENT {
				err = nil // somebody else has taken it out of the tree
			}
			return
		}
		err = exec.Command("fusermount3", "-u", "-z", m.dir).Run()
	})
	return err
}

// unmountAndWait unmounts a mount that is not in use, and waits for its last request.
func (m *Mount) unmountAndWait() error {
	if m.kept == nil {
		return m.server.Unmount()
	}
	err := unix.Unmount(m.dir, 0)
	if err == nil {
		m.server.Wait()
	}
	return err
}
