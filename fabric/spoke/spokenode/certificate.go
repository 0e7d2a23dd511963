package spokenode

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/fabric/wire"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage/disk"
)

const (
	// certifyEvery is how often a node checks its certificate. One long timer would stop while the machine is suspended.
	certifyEvery = 10 * time.Second
	// certifyTimeout bounds one attempt to renew it.
	certifyTimeout = 30 * time.Second
)

// certificate is a spoke node's identity. It is short-lived, and renewed at half of its life.
type certificate struct {
	dir disk.Dir
	id  atomic.Pointer[identity.Identity]

	mu      sync.Mutex // guards fault
	lastErr error      // of the last attempt to renew
}

// renewLoop renews the certificate whenever it is due, until ctx ends. It also tries while the hub is unavailable,
// because the hub's clock may say that the certificate has expired or not begun.
func (c *certificate) renewLoop(ctx context.Context, hub *wire.Client, unavailable func() bool, log *slog.Logger) {
	for {
		if !c.id.Load().Due(time.Now()) {
			c.renewEarly(ctx, hub, unavailable())
		}
		if err := c.renewIfDue(ctx, hub); err != nil && ctx.Err() == nil {
			log.Warn("cannot renew the certificate", "expires", c.id.Load().Cert.NotAfter, "err", err)
		}
		if !retry.Sleep(ctx, certifyEvery) {
			return
		}
	}
}

// renewEarly renews a certificate that is not due, if the hub is unavailable. Only a refusal counts as a failure, because the
// link's own problem is reported.
func (c *certificate) renewEarly(ctx context.Context, hub *wire.Client, unavailable bool) {
	var refusal error
	if unavailable {
		if err := c.renew(ctx, hub); fabric.CodeOf(err) == fabric.Denied {
			refusal = fmt.Errorf("%w; it is valid by this node's clock, so the hub's clock may be far ahead", err)
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastErr = refusal
}

func (c *certificate) renewIfDue(ctx context.Context, hub *wire.Client) error {
	if !c.id.Load().Due(time.Now()) {
		return nil
	}
	err := c.renew(ctx, hub)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastErr = err
	return err
}

// renew makes one attempt. The old identity stays valid, so a crash at any point leaves a working one.
func (c *certificate) renew(ctx context.Context, hub *wire.Client) error {
	ctx, cancel := context.WithTimeout(ctx, certifyTimeout)
	defer cancel()
	next, err := hub.Certify(ctx, c.id.Load())
	if err != nil {
		return err
	}
	c.id.Store(next) // even if saving fails on a full disk, because emptying the journal needs the hub
	return next.Save(c.dir)
}

// status returns when the certificate expires, and the error of the last renewal.
func (c *certificate) status() (time.Time, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.id.Load().Cert.NotAfter, c.lastErr
}

// lockedOut returns an error with instructions if the certificate has expired and the hub refuses to renew it.
func (c *certificate) lockedOut() error {
	expires, lastErr := c.status()
	if fabric.CodeOf(lastErr) != fabric.Denied || time.Now().Before(expires) {
		return nil
	}
	return fmt.Errorf("%w; run 'spokefs spoke join' on this data directory with a new token: the node keeps its name and its journal",
		lastErr)
}
