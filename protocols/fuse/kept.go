package fuse

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/fuse/internal/opentable"
)

// KeptExpiry is how long the kernel may use the attributes and names of a kept mount after its process has stopped
// serving. Nobody can invalidate them meanwhile, so the node's session must not end or be reopened any earlier.
const KeptExpiry = keptFresh + dirNameSlack

const keptFresh = time.Second

// Kept is what another process needs to take a mount over. The mount lasts as long as some process has these files open.
type Kept struct {
	ID          string // unique, and the same in every process
	Description []byte // JSON; see docs/internals/protocols/keeper.md
	Files       []*os.File
}

// descriptionVersion covers the description and the table of open files.
const descriptionVersion = 1

type description struct {
	Version int    `json:"version"`
	ID      string `json:"id"`
	Dir     string `json:"dir"`
	Place   Place  `json:"place"`
	Portal  string `json:"portal"`
	// Namespace and Root identify the tree, since the portal's name may be given to another.
	Namespace uint64     `json:"namespace,string"`
	Root      fabric.Ino `json:"root,string"`
	// RootHandle goes stale when the hub is restored, after which inode numbers may be those of other files.
	RootHandle []byte `json:"root_handle"`
	Init       []byte `json:"init"`
	Takeovers  uint64 `json:"takeovers"`
	Stream     bool   `json:"stream,omitempty"`
}

// describe decodes the description of a mount that this release can take over.
func (k Kept) describe() (d description, err error) {
	if err := json.Unmarshal(k.Description, &d); err != nil || d.Version != descriptionVersion || len(k.Files) != 2 {
		return d, fmt.Errorf("fuse: this release cannot take over a mount with a description of version %d", d.Version)
	}
	return d, nil
}

// handlesPerProcess keeps the numbers of open files and directories of successive processes apart.
const handlesPerProcess = 1 << 44

// keptState is what a kept mount has beyond others.
type keptState struct {
	device    *os.File // the connection
	clone     *os.File // of device, through which this process serves
	table     *opentable.Table
	opens     *KeptOpens // has the table
	id        string
	takeovers uint64
}

// close may be called on nil.
func (k *keptState) close() {
	if k == nil {
		return
	}
	k.device.Close()
	k.clone.Close()
	if k.table != nil {
		k.opens.remove(k.id)
		k.table.File().Close()
	}
}

// mountKept makes the mount itself, because go-fuse does not give out the connection.
func (m *Mount) mountKept(cfg Config) (err error) {
	k := &keptState{id: rand.Text(), opens: cfg.KeptOpens}
	if k.device, err = mountDevice(m.files.String(), m.dir, cfg.ReadOnly); err != nil {
		return err
	}
	if k.table, err = k.opens.create(k.id, m.files.portal.ID()); err == nil {
		err = m.serveKept(cfg, k, nil)
	}
	if err == nil && cfg.NoOpen {
		err = m.files.stopOpens()
	}
	if err != nil {
		k.close()
		unix.Unmount(m.dir, unix.MNT_DETACH)
	}
	return err
}

func (m *Mount) serveKept(cfg Config, k *keptState, first []byte) (err error) {
	if k.clone, err = cloneDevice(k.device); err != nil {
		return err
	}
	m.kept = k
	m.files.handover = newHandover(k.table)
	m.files.handles.next = k.takeovers * handlesPerProcess
	return m.serveDevice(cfg, k.clone, first)
}

// Kept returns what the next process needs for Resume. ok is false without Config.Kept. The files stay the mount's.
func (m *Mount) Kept() (k Kept, ok bool) {
	if m.kept == nil {
		return k, false
	}
	f := m.files
	root := f.portal.Handle(f.root())
	k.Description, _ = json.Marshal(description{
		Version: descriptionVersion, ID: m.kept.id, Dir: m.dir, Place: m.place,
		Portal: f.portal.Name(), Namespace: f.portal.ID(), Root: f.root(),
		RootHandle: root[:], Init: firstRequest(m.server), Takeovers: m.kept.takeovers, Stream: f.stream,
	})
	k.ID, k.Files = m.kept.id, []*os.File{m.kept.device, m.kept.table.File()}
	return k, true
}

// Portal returns the name of the mount's portal.
func (m *Mount) Portal() string { return m.files.portal.Name() }

// ErrGone means that the tree of a kept mount is not served any more.
var ErrGone = errors.New("the mount refuses all access")

// Resume takes over a mount that an earlier process has left, and reopens its files. The mount then owns k's files. It
// serves once start is called, which must come after its Kept has replaced k.
//
// If the portal no longer shows the same tree, the mount refuses all requests.
func Resume(ctx context.Context, cfg Config, portals fabric.Portals, k Kept, log *slog.Logger) (m *Mount, start func(), err error) {
	d, err := k.describe()
	if err != nil {
		return nil, nil, err
	}
	portal, err := d.findPortal(portals)
	if errors.Is(err, ErrGone) {
		log.Warn("a mount has lost its portal", "dir", d.Dir, "err", err)
		portal = gonePortal{&d}
		err = nil
	}
	if err != nil {
		return nil, nil, fmt.Errorf("fuse: take over %s: %w", d.Dir, err)
	}
	cfg = cfg.WithDefaults()
	cfg.Stream, cfg.Portals = d.Stream, portals
	m = &Mount{dir: d.Dir, place: d.Place, files: newFiles(cfg, portal, log)}
	m.files.cache.ownPages = map[uint64]bool{}
	table, entries, err := cfg.KeptOpens.load(k, d.Namespace)
	state := &keptState{device: k.Files[0], table: table, opens: cfg.KeptOpens, id: d.ID, takeovers: d.Takeovers + 1}
	if err == nil {
		err = m.serveKept(cfg, state, d.Init)
	}
	if err != nil {
		state.clone.Close()
		return nil, nil, fmt.Errorf("fuse: take over %s: %w", d.Dir, err)
	}
	m.files.window.start(setReadAhead(m.place), cfg.ReadAheadKiB)
	m.files.noOpen.Store(table.HadNoOpen())
	m.files.handover.notifications.mute()
	m.watch()
	restored := !isCurrent(portal, d.RootHandle)
	m.files.kept.reopen(ctx, entries, restored)
	return m, func() {
		m.files.handover.notifications.unmute()
		go m.server.Serve()
		if table.HadNoOpen() && !restored && !m.Refuses() {
			return // the snapshot is as it was
		}
		go m.files.InvalidateAll(context.Background()) // the pages of open files, which may have changed meanwhile
	}, nil
}

// findPortal returns the portal if it still shows the tree that was mounted.
func (d *description) findPortal(portals fabric.Portals) (fabric.Portal, error) {
	p, err := portals.Portal(d.Portal)
	switch code := fabric.CodeOf(err); {
	case code == fabric.NotExist || code == fabric.NotDir:
		return nil, fmt.Errorf("portal %s or its directory was removed: %w", d.Portal, ErrGone)
	case err != nil:
		return nil, err
	case p.ID() != d.Namespace || p.As(fabric.Root()).Root() != d.Root:
		return nil, fmt.Errorf("portal %s now shows another directory: %w", d.Portal, ErrGone)
	}
	return p, nil
}

// fresh returns how long the kernel may cache attributes that it is about to get. A kept mount records a snapshot's files,
// so that the next process can end access to them. Directories expire soon, which stops opens while no process serves.
func (c *connection) fresh(a *fabric.Attr) time.Duration {
	isFile := a.Type == fabric.TypeFile
	recorded := c.handover != nil && isFile && c.frozen(a.Ino) && c.handover.table.AddNode(c.node(a.Ino)) == nil
	switch {
	case isFile && c.auditsWithoutOpens():
		return 0
	case c.handover == nil, recorded && c.noOpen.Load():
		return a.Fresh
	}
	return min(a.Fresh, keptFresh)
}

// isCurrent reports whether a handle is of the namespace's present history.
func isCurrent(portal fabric.Portal, handle []byte) bool {
	ino, err := portal.Resolve(handle)
	now := portal.Handle(ino)
	return err == nil && string(now[:]) == string(handle)
}
