// Package testbed runs a throwaway hub, and spokes behind a shaped link, as child processes on the
// loopback interface. The benchmarks and the demo of the spokefs binary run on it.
package testbed

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// Portal is the name of the testbed's only namespace, portal and S3 bucket.
const Portal = "bench"

// HubConfig describes the hub.
type HubConfig struct {
	Binary string // the spokefs executable
	Dir    string // an existing directory for all state; keep it short, since sockets live below it
	Bucket string // body of the [hub.bucket] table; empty: a local directory
	// ServeClients makes the hub serve NFS and S3, and accept mounts.
	ServeClients bool
	// ImportDir is the directory that Hub.Import imports.
	ImportDir string
	// Cache is the size of the hub's cache in bytes; 0: the default.
	Cache int64
	// Released says that Binary is of an earlier release, which reaches its newest cluster version only by 'hub raise'.
	Released bool
}

// Hub is a running hub with one empty namespace.
type Hub struct {
	Admin *admin.Client
	Key   system.Key // root's S3 key

	*node
	cfg    HubConfig
	spokes int
}

func (cfg HubConfig) dataDir() string  { return filepath.Join(cfg.Dir, "hub") }
func (cfg HubConfig) cacheDir() string { return filepath.Join(cfg.Dir, "hub-cache") }

func (cfg HubConfig) start(ctx context.Context) (*node, error) {
	data := cfg.dataDir()
	config := "[hub]\n"
	if cfg.Bucket != "" {
		config += fmt.Sprintf("cache_dirs = [%q]\n", cfg.cacheDir())
	}
	if cfg.Cache > 0 {
		config += fmt.Sprintf("cache = \"%dB\"\n", cfg.Cache)
	}
	config += fmt.Sprintf("data = %q\nlisten = \"127.0.0.1:0\"\n", data)
	if cfg.ImportDir != "" {
		config += fmt.Sprintf("import_dirs = [%q]\n", cfg.ImportDir)
	}
	config += "[hub.bucket]\n" + cfg.Bucket + "\n"
	if cfg.ServeClients {
		config += fmt.Sprintf("[spoke]\ndata = %q\n", data+"-home") + listen("nfs") + listen("s3")
	}
	return startNode(ctx, cfg.Binary, data, config, "hub")
}

// StartHub starts a hub. The caller must stop it after its spokes.
func StartHub(ctx context.Context, cfg HubConfig) (*Hub, error) {
	n, err := cfg.start(ctx)
	if err != nil {
		return nil, err
	}
	h := &Hub{Admin: n.admin, Key: system.Key{Access: rand.Text()[:20], Secret: rand.Text()}, cfg: cfg, node: n}
	err = h.Admin.CreateNamespace(ctx, Portal)
	if err == nil && cfg.Released {
		err = h.command(ctx, "hub", "raise")
	}
	if err == nil {
		err = h.Admin.SetPortal(ctx, system.Portal{Name: Portal, Namespace: Portal, Path: "/", NoRootSquash: true})
	}
	if err == nil {
		err = h.Admin.SetKey(ctx, h.Key)
	}
	if err != nil {
		return nil, errors.Join(err, n.stop())
	}
	return h, nil
}

// Import shows HubConfig.ImportDir under its name, and returns when all its files are there.
func (h *Hub) Import(ctx context.Context) error {
	return h.command(ctx, "import", h.cfg.ImportDir, Portal+":/"+filepath.Base(h.cfg.ImportDir))
}

// ShareSnapshot takes a snapshot of a directory of the namespace's root, and gives it a portal with the directory's name.
func (h *Hub) ShareSnapshot(ctx context.Context, dir string) error {
	if err := h.command(ctx, "snapshot", "create", Portal+":/"+dir, dir); err != nil {
		return err
	}
	return h.command(ctx, "portal", "create", dir, "--namespace", Portal, "--snapshot", dir, "--path", "/"+dir)
}

func (h *Hub) command(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, h.cfg.Binary, append(args, "--socket", h.socket())...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w: %s", args[0], err, out)
	}
	return nil
}

// RestartCold restarts the hub with an empty cache of so many bytes, or of the default size, and without start lists. It must have
// no spokes.
func (h *Hub) RestartCold(ctx context.Context, cache int64) error {
	if err := h.Stop(); err != nil {
		return err
	}
	lists, _ := filepath.Glob(filepath.Join(h.cfg.dataDir(), "namespaces", "*", "start-lists")) // the pattern is well formed
	for _, name := range lists {
		if err := os.Remove(name); err != nil {
			return err
		}
	}
	return h.startWithEmptyCache(ctx, cache)
}

// RestartWithLists is like RestartCold, but the hub keeps its start lists.
func (h *Hub) RestartWithLists(ctx context.Context, cache int64) error {
	if err := h.Stop(); err != nil {
		return err
	}
	return h.startWithEmptyCache(ctx, cache)
}

func (h *Hub) startWithEmptyCache(ctx context.Context, cache int64) error {
	if err := os.RemoveAll(h.cfg.cacheDir()); err != nil {
		return err
	}
	h.cfg.Cache = cache
	n, err := h.cfg.start(ctx)
	if err == nil {
		h.node, h.Admin = n, n.admin
	}
	return err
}

// Signal sends a signal to the hub's process.
func (h *Hub) Signal(s os.Signal) error { return h.node.process.Signal(s) }

// Stop shuts the hub down and leaves its directory.
func (h *Hub) Stop() error { return h.node.stop() }

// SpokeConfig describes a spoke. Everything else has its default.
type SpokeConfig struct {
	Link           string // as "60ms,256mbit"; empty: not shaped
	Cache          int64  // bytes; 0: the default
	Protocol       string // "fuse", "nfs" or "s3"; empty: NFS and S3
	ReadOnlyPortal string // that FUSE mounts read-only; empty: Portal, writable
	NoPrefetch     bool
	DirectReads    bool   // it may read the bucket itself
	DirectWrites   bool   // it may write to the bucket itself
	Mode           string // prefetch_mode; empty: the default
	Nodes          int    // for StartSite: nodes that share their caches; 0 means 1
	OneOwner       bool   // for StartSite: the first node owns all of the site's cache

	clientOnly bool
}

// Spoke is a running spoke that started with an empty cache.
type Spoke struct {
	Admin   *admin.Client
	Socket  string
	Address string // the mount point, the NFS server's host:port, or the S3 URL

	binary, data string
	cfg          SpokeConfig
	*node
}

// StartSpoke joins a new spoke to the hub and starts it.
func (h *Hub) StartSpoke(ctx context.Context, cfg SpokeConfig) (*Spoke, error) {
	h.spokes++
	name := fmt.Sprintf("spoke%d", h.spokes)
	return h.startSpokeNode(ctx, name, filepath.Join(h.cfg.Dir, name), cfg)
}

// StartSite is StartSpoke for cfg.Nodes nodes. It also returns those that have started before an error.
func (h *Hub) StartSite(ctx context.Context, cfg SpokeConfig) (nodes []*Spoke, err error) {
	first, err := h.StartSpoke(ctx, cfg)
	if err != nil {
		return nil, err
	}
	cfg.clientOnly = cfg.OneOwner
	for nodes = append(nodes, first); len(nodes) < cfg.Nodes; {
		n, err := h.startSpokeNode(ctx, filepath.Base(first.data), fmt.Sprint(first.data, "-", len(nodes)), cfg)
		if err != nil {
			return nodes, err
		}
		nodes = append(nodes, n) // it has met the others when it is ready
	}
	return nodes, nil
}

func (h *Hub) startSpokeNode(ctx context.Context, name, data string, cfg SpokeConfig) (*Spoke, error) {
	grants := []system.Grant{{Namespace: Portal, DirectReads: cfg.DirectReads, DirectWrites: cfg.DirectWrites}}
	token, err := h.Admin.Token(ctx, admin.Join{Spoke: name, Grants: grants, TTL: 10 * time.Minute, Uses: 1})
	if err != nil {
		return nil, err
	}
	if out, err := exec.CommandContext(ctx, h.cfg.Binary, "spoke", "join", token, "--data", data).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("join %s: %w: %s", name, err, out)
	}
	s := &Spoke{binary: h.cfg.Binary, data: data, cfg: cfg}
	if err := s.start(ctx); err != nil {
		return nil, err
	}
	return s, nil
}

func mountPoint(data string) string { return data + "-mnt" }

func (c SpokeConfig) toml(data string) string {
	text := fmt.Sprintf("[spoke]\ndata = %q\nwan = %q\n", data, c.Link)
	if c.Cache > 0 {
		text += fmt.Sprintf("cache = \"%dB\"\n", c.Cache)
	}
	switch {
	case c.NoPrefetch:
		text += "prefetch = false\n"
	case c.Mode != "":
		text += fmt.Sprintf("prefetch_mode = %q\n", c.Mode)
	}
	if c.Nodes > 1 {
		text += listen("peer") + fmt.Sprintf("client_only = %t\n", c.clientOnly)
	}
	switch c.Protocol {
	case "fuse":
		return text + fmt.Sprintf("[[spoke.fuse]]\nportal = %q\ndir = %q\nread_only = %t\n",
			cmp.Or(c.ReadOnlyPortal, Portal), mountPoint(data), c.ReadOnlyPortal != "")
	case "":
		return text + listen("nfs") + listen("s3")
	}
	return text + listen(c.Protocol)
}

func listen(protocol string) string {
	return fmt.Sprintf("[spoke.%s]\nlisten = \"127.0.0.1:0\"\n", protocol)
}

// Restart stops the spoke and starts it again with the same data directory.
func (s *Spoke) Restart(ctx context.Context) error {
	if err := s.node.stop(); err != nil {
		return err
	}
	return s.start(ctx)
}

func (s *Spoke) start(ctx context.Context) error {
	n, err := startNode(ctx, s.binary, s.data, s.cfg.toml(s.data), "spoke", "run")
	if err != nil {
		return err
	}
	s.node, s.Admin, s.Socket, s.Address = n, n.admin, n.socket(), n.endpoints[s.cfg.Protocol]
	if s.cfg.Protocol == "fuse" {
		s.Address = mountPoint(s.data)
	}
	return nil
}

// Shutdown stops the spoke and leaves its directory.
func (s *Spoke) Shutdown() error { return s.node.stop() }

// Stop shuts the spoke down and deletes its cache. Its log stays.
func (s *Spoke) Stop() error { return errors.Join(s.node.stop(), os.RemoveAll(s.node.data)) }
