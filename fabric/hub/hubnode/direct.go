package hubnode

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/feature"
	"github.com/spokefs/spokefs/fabric/kv"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/pack"
	"github.com/spokefs/spokefs/storage/transfer/direct"
)

// This file says whether this hub can offer direct reads and writes.

func (b *hubBucket) signer() (direct.Signer, error) {
	signer, ok := b.Owned.Bucket.(direct.Signer)
	if !ok {
		return nil, fmt.Errorf("%w: the hub's bucket is a directory", direct.ErrCannotSign)
	}
	return signer, nil
}

// writeSigner is signer for URLs that write.
func (b *hubBucket) writeSigner() (direct.Signer, error) {
	if b.cfg.Bucket.AllowOverwrites {
		return nil, fmt.Errorf("%w: with hub.bucket.allow_overwrites, a URL could replace a finished pack", direct.ErrCannotSign)
	}
	return b.signer()
}

// directOffered returns the namespaces of the grants that have neither option, although they could use both.
func (b *hubBucket) directOffered(v kv.View, grants []system.Grant) (namespaces []string) {
	if _, err := b.writeSigner(); err != nil || !feature.Has(system.Level(v), feature.DirectWrites) {
		return nil
	}
	for _, g := range grants {
		if _, ruled := system.GetRule(v, g.Namespace); !ruled && !g.ReadOnly && !g.DirectReads && !g.DirectWrites {
			namespaces = append(namespaces, g.Namespace)
		}
	}
	return namespaces
}

// checkDirect refuses a command that gives a spoke direct reads or writes which this hub could not serve.
func (b *hubBucket) checkDirect(ctx context.Context, op string, c *system.Command, clusterVersion uint32) error {
	refuse := func(what string, err error) error {
		return directError(op, fmt.Errorf("direct %s are not possible: %w", what, err))
	}
	if addsOption(c, func(g system.Grant) bool { return g.DirectReads }) {
		if _, err := b.signGet(ctx, pack.OwnerKey, 0, 1); err != nil {
			return refuse("reads", err)
		}
	}
	if addsOption(c, func(g system.Grant) bool { return g.DirectWrites }) {
		if err := b.checkDirectWrites(ctx, clusterVersion); err != nil {
			return refuse("writes", err)
		}
	}
	return nil
}

func (b *hubBucket) checkDirectWrites(ctx context.Context, clusterVersion uint32) error {
	if !feature.Has(clusterVersion, feature.DirectWrites) {
		return errors.New("the hub's upgrade is not finished; see 'spokefs hub raise'")
	}
	if _, err := b.writeSigner(); err != nil {
		return err
	}
	_, err := b.signGet(ctx, pack.OwnerKey, 0, 1) // the same credentials sign both
	return err
}

// addsOption reports whether a command gives an option to a grant that lacked it. A revocation gives none, and must never be refused.
func addsOption(c *system.Command, has func(system.Grant) bool) bool {
	return c.SetSpoke != nil && !c.SetSpoke.Revoked && slices.ContainsFunc(c.SetSpoke.Grants, func(g system.Grant) bool {
		had := func(old system.Grant) bool { return old.Namespace == g.Namespace && has(old) }
		return has(g) && (c.Was == nil || !slices.ContainsFunc(c.Was.Grants, had))
	})
}

// directError tells an outage, after which the same call may succeed, from a refusal.
func directError(op string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, storage.ErrUnavailable):
		return &fabric.Error{Op: op, Code: fabric.Unavailable, Err: err}
	}
	return &fabric.Error{Op: op, Code: fabric.Precondition, Err: err}
}
