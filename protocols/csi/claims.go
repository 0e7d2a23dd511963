package csi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// renewEvery is how often claims are taken again, because a spoke loses them with its session.
	renewEvery = 10 * time.Second
	// watchEvery is how often the driver looks whether the spoke has restarted, which also ends its claims.
	watchEvery = 250 * time.Millisecond
	// claimTime bounds a renewal or a release. One that fails is repeated in the next round.
	claimTime = 3 * time.Second
)

// claims keeps a single-node volume from being staged on two nodes. The spoke holds the claim, so it outlasts the
// driver and ends with a lost node. Each is recorded as a symbolic link to its staging path (docs/internals/formats/csi.md).
type claims struct {
	dir    string // of the links
	socket string // of the spoke
	spoke  *admin.Client
	paths  *locks // the node's; a claim changes only under the lock of its staging path
	log    *slog.Logger
}

// claimRecord is a claim and the staging path that needs it.
type claimRecord struct {
	admin.Claim
	staging string
}

func newClaimRecord(portal, volumeID, staging string) claimRecord {
	key, _ := strconv.ParseUint(hashOf(volumeID, 15), 16, 64)
	return claimRecord{admin.Claim{Portal: portal, Key: key}, staging}
}

func (r claimRecord) linkName() string { return fmt.Sprintf("%s.%x", r.Portal, r.Key) }

// take claims a volume. The record comes first, so that a claim whose answer is lost is released later.
func (c *claims) take(ctx context.Context, r claimRecord) error {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return err
	}
	link := filepath.Join(c.dir, r.linkName())
	if old, _ := os.Readlink(link); old != r.staging {
		os.Remove(link) // if that fails, so does the next call
		if err := os.Symlink(r.staging, link); err != nil {
			return err
		}
	}
	switch err := c.spoke.SetClaim(ctx, r.Claim); fabric.CodeOf(err) {
	case fabric.Locked:
		return status.Error(codes.FailedPrecondition,
			"the volume is ReadWriteOnce and in use on another node; use ReadWriteMany to share it")
	case fabric.ReadOnly: // no node can write through that portal
		return os.Remove(link)
	default:
		return err
	}
}

func (c *claims) records() (all []claimRecord) {
	links, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		c.log.Warn("cannot read the claims of single-node volumes", "err", err)
	}
	for _, link := range links {
		portal, digits, _ := strings.Cut(link.Name(), ".")
		key, badKey := strconv.ParseUint(digits, 16, 64)
		if staging, err := os.Readlink(filepath.Join(c.dir, link.Name())); err == nil && badKey == nil {
			all = append(all, claimRecord{admin.Claim{Portal: portal, Key: key}, staging})
		}
	}
	return all
}

// settle renews the claims of a staging path that is mounted, and releases those of one that is not. The caller has the
// path's lock.
func (c *claims) settle(ctx context.Context, staging string) (err error) {
	for _, r := range c.records() {
		if r.staging == staging {
			err = errors.Join(err, c.settleOne(ctx, r))
		}
	}
	return err
}

func (c *claims) settleOne(ctx context.Context, r claimRecord) error {
	ctx, cancel := context.WithTimeout(ctx, claimTime)
	defer cancel()
	m, err := mountOn(r.staging)
	if err != nil {
		return err
	}
	r.Release = m == nil || portalOf(m) != r.Portal
	if err := ignoreMissing(c.spoke.SetClaim(ctx, r.Claim)); err != nil {
		return fmt.Errorf("portal %s: %w", r.Portal, err)
	}
	if !r.Release {
		return nil
	}
	return os.Remove(filepath.Join(c.dir, r.linkName()))
}

// settleAll settles every claim, and returns how many there are.
func (c *claims) settleAll(ctx context.Context) (n int, err error) {
	for _, r := range c.records() {
		unlock, busy := c.paths.lock(ctx, r.staging)
		if busy != nil {
			return n, busy
		}
		n, err = n+1, errors.Join(err, c.settle(ctx, r.staging))
		unlock()
	}
	return n, err
}

// spokeStart returns when the spoke made its socket, or the zero time if there is none.
func (c *claims) spokeStart() (t time.Time) {
	if info, err := os.Stat(c.socket); err == nil {
		t = info.ModTime()
	}
	return t
}

// keep settles all claims now, periodically, and whenever the spoke has started anew since known, until ctx ends.
func (c *claims) keep(ctx context.Context, known time.Time) {
	var due time.Time
	for {
		start := c.spokeStart()
		restarted, periodic := !start.IsZero() && !start.Equal(known), !time.Now().Before(due)
		if restarted || periodic {
			n, err := c.settleAll(ctx)
			if restarted && !isTransient(err) { // otherwise it is still starting
				if known, periodic = start, true; n > 0 && err == nil {
					c.log.Info("claimed the single-node volumes again after a restart of the spoke", "volumes", n)
				}
			}
			if periodic {
				if due = time.Now().Add(renewEvery); err != nil && ctx.Err() == nil {
					c.log.Warn("cannot renew or release the claim of a single-node volume; will retry", "err", err)
				}
			}
		}
		if !retry.Sleep(ctx, watchEvery) {
			return
		}
	}
}
