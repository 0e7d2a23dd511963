package setup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/spoke/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/fabric/wire"
)

// SpokeOptions describes a spoke node. Only Layout is required.
type SpokeOptions struct {
	Layout
	// Mounts are PORTAL=DIR, or DIR if the spoke has one portal.
	Mounts  []string
	NFS, S3 string
	Cache   config.Size
	Encrypt bool
	// Service means that systemd will run the node, and a mount keeper beside it.
	Service bool
}

// keeperSocket is where the keeper's unit listens.
const keeperSocket = "/run/spokefs/keeper.sock"

// JoinSpoke prepares a spoke node, and joins it to the hub that issued the token. A data directory that has already
// joined that spoke does not use the token again, so a set-up that failed after the join can be repeated with it.
func JoinSpoke(ctx context.Context, o SpokeOptions, token string, h host.Host) (*Result, error) {
	t, err := identity.ParseToken(token)
	if err != nil {
		return nil, err
	}
	if t.Spoke == system.HubRole {
		return nil, errors.New("the token is for a hub node: use it with 'spokefs hub join', or get another from 'spokefs spoke token'")
	}
	if err := o.checkNoConfig(); err != nil {
		return nil, err
	}
	cfg, err := config.Parse(o.Config, []byte(o.text(nil)))
	if err != nil {
		return nil, err
	}
	if err := checkStartable(o.Data, cfg); err != nil {
		return nil, err
	}
	if err := os.MkdirAll(filepath.Dir(o.Data), 0o755); err != nil { // a hub's user may have to pass through it
		return nil, err
	}
	portals, err := askPortals(ctx, o.Data, t, h)
	if err != nil {
		if err := spokenode.Join(ctx, o.Data, token, h); err != nil {
			return nil, err
		}
		if portals, err = askPortals(ctx, o.Data, t, h); err != nil {
			return nil, fmt.Errorf("joined, but cannot list the portals; repeat the command with the same token: %w", err)
		}
	}
	mounts, err := resolveMounts(o.Mounts, portals)
	if err != nil {
		return nil, fmt.Errorf("%w\nThe node has joined; repeat the command with the same token", err)
	}
	r := &Result{Layout: o.Layout}
	if err := r.createConfig(o.text(mounts)); err != nil {
		r.undo()
		return nil, err
	}
	return r, nil
}

func (o SpokeOptions) text(mounts []config.FUSEMount) string {
	cache := cacheSetting(freeSpace(o.Data) / spokeCacheShare)
	if o.Cache.Bytes > 0 {
		cache = o.Cache.String()
	}
	keeper := ""
	if o.Service {
		keeper = keeperSocket
	}
	d := newDocument("spoke join")
	d.table("[spoke]", "data", o.Data, "cache", cache, "mount_keeper", keeper)
	if o.Encrypt {
		d.WriteString("encrypt = true\n")
	}
	d.table("[spoke.nfs]", "listen", o.NFS)
	d.table("[spoke.s3]", "listen", o.S3)
	for _, m := range mounts {
		d.table("[[spoke.fuse]]", "portal", m.Portal, "dir", m.Dir)
	}
	return d.String()
}

// askTimeout bounds the question for the portals.
const askTimeout = 30 * time.Second

// askPortals returns the portals that the node in a data directory may mount. It fails if the directory has not joined
// the token's spoke.
func askPortals(ctx context.Context, data string, t identity.Token, h host.Host) (names []string, err error) {
	dir, err := h.OpenDir(data)
	if err != nil {
		return nil, err
	}
	id, err := identity.Load(dir)
	if err != nil {
		return nil, err
	}
	if err := id.Fits(t, id.Peer().Node); err != nil {
		return nil, err
	}
	client, err := wire.Dial(wire.Config{Dialer: h.Dial}, identity.RenewingTLS(func() *identity.Identity { return id }), t.Hub)
	if err != nil {
		return nil, err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answer, err := client.Site(ctx)
	if err != nil {
		return nil, err
	}
	var site system.Site
	if err := json.Unmarshal(answer, &site); err != nil {
		return nil, err
	}
	for _, p := range slices.Concat(site.Portals, site.SnapshotPortals) {
		if len(p.Protocols) == 0 || slices.Contains(p.Protocols, "fuse") {
			names = append(names, p.Name)
		}
	}
	return names, nil
}

// resolveMounts parses SpokeOptions.Mounts, given the portals that can be mounted.
func resolveMounts(specs, portals []string) (mounts []config.FUSEMount, err error) {
	for _, spec := range specs {
		portal, dir, named := strings.Cut(spec, "=")
		if !named || strings.Contains(portal, "/") {
			if len(portals) != 1 {
				return nil, fmt.Errorf("--mount %s: write it as PORTAL=DIR, because this spoke can mount the portals %v", spec, portals)
			}
			portal, dir = portals[0], spec
		}
		if !slices.Contains(portals, portal) {
			return nil, fmt.Errorf("--mount %s: this spoke can mount only the portals %v", spec, portals)
		}
		if dir == "" {
			return nil, fmt.Errorf("--mount %s: the directory is missing", spec)
		}
		if dir, err = config.ExpandHome(dir); err == nil {
			dir, err = filepath.Abs(dir)
		}
		if err != nil {
			return nil, fmt.Errorf("--mount %s: %w", spec, err)
		}
		if slices.ContainsFunc(mounts, func(m config.FUSEMount) bool { return m.Dir == dir }) {
			return nil, fmt.Errorf("--mount names %s twice", dir)
		}
		mounts = append(mounts, config.FUSEMount{Portal: portal, Dir: dir})
	}
	return mounts, nil
}
