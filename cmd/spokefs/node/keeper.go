package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/fuse/mountkeeper"
)

// keeper is a spoke's side of its mount keeper. Its methods do nothing on nil.
type keeper struct {
	client    *mountkeeper.Client
	log       *slog.Logger
	opens     *fuse.KeptOpens
	inherited []mountkeeper.Mount // from the previous process, and not yet taken over
	following bool                // all inherited mounts have been dealt with

	// Mounts whose portals cannot be served yet stay with the keeper, and are tried again until stopRetries.
	retrying    context.Context
	stopRetries context.CancelFunc
	retries     sync.WaitGroup
	waiting     atomic.Int32        // how many are being tried
	mu          sync.Mutex          // guards unserved
	unserved    []mountkeeper.Mount // those that were still waiting then
}

// connectKeeper fetches the mounts that the previous process has left. It must be called before sessions are opened.
func connectKeeper(socket string, opens *fuse.KeptOpens, log *slog.Logger) (*keeper, error) {
	if socket == "" {
		return nil, nil
	}
	if os.Geteuid() != 0 {
		return nil, errors.New("spoke.mount_keeper needs root")
	}
	client, inherited, err := mountkeeper.Connect(socket, log)
	if err != nil {
		return nil, err
	}
	if len(inherited) > 0 {
		time.Sleep(fuse.KeptExpiry) // the previous process may have crashed just now
	}
	for _, m := range inherited {
		opens.Inherit(keptOf(m))
	}
	k := &keeper{client: client, log: log, opens: opens, inherited: inherited}
	k.retrying, k.stopRetries = context.WithCancel(context.Background())
	return k, nil
}

func keptOf(m mountkeeper.Mount) fuse.Kept {
	return fuse.Kept{ID: m.Key, Description: m.Description, Files: m.Files}
}

// resumeMounts takes over the inherited mounts. After an error, those that are left stay with the keeper.
func (f *frontEnds) resumeMounts(ctx context.Context) error {
	k := f.keeper
	if k == nil {
		return nil
	}
	errs := make([]error, len(k.inherited))
	var all sync.WaitGroup
	for i, m := range k.inherited {
		all.Go(func() { errs[i] = f.resumeNowOrLater(ctx, m) })
	}
	all.Wait()
	k.inherited = nil
	if err := errors.Join(errs...); err != nil {
		return err
	}
	k.following = true
	k.client.Start()
	return nil
}

// resumeEvery is how often a mount whose portal is unavailable is tried again.
const resumeEvery = 500 * time.Millisecond

// resumeNowOrLater takes over one mount. If its portal is unavailable, the mount's requests wait until it is back.
func (f *frontEnds) resumeNowOrLater(ctx context.Context, held mountkeeper.Mount) error {
	k := f.keeper
	if err := f.resume(ctx, held); fabric.CodeOf(err) != fabric.Unavailable {
		return err
	}
	if err := k.client.Put(held); err != nil {
		held.Close()
		return err
	}
	f.log.Warn("a mount waits for its portal's hub", "mount", held.Key)
	k.waiting.Add(1)
	k.retries.Go(func() {
		defer k.waiting.Add(-1)
		for {
			if !retry.Sleep(k.retrying, resumeEvery) {
				k.mu.Lock()
				defer k.mu.Unlock()
				k.unserved = append(k.unserved, held)
				return
			}
			if err := f.resume(k.retrying, held); fabric.CodeOf(err) != fabric.Unavailable {
				if err != nil {
					f.log.Error("cannot record a mount that was taken over", "err", err)
				}
				return
			}
		}
	})
	return nil
}

// hasWaiting reports whether an inherited mount still waits for its portal.
func (k *keeper) hasWaiting() bool { return k != nil && k.waiting.Load() > 0 }

// endRetries returns once no further mount is taken over.
func (k *keeper) endRetries() {
	if k != nil {
		k.stopRetries()
		k.retries.Wait()
	}
}

// resume takes over one mount, or closes its files. After Unavailable it has done neither.
func (f *frontEnds) resume(ctx context.Context, held mountkeeper.Mount) error {
	m, start, err := fuse.Resume(ctx, fuse.Config{Meter: f.meter, KeptOpens: f.keeper.opens}, f.mountable, keptOf(held), f.log)
	if fabric.CodeOf(err) == fabric.Unavailable {
		return err
	}
	if err != nil {
		f.keeper.client.Drop(held.Key)
		held.Close()
		f.log.Error("cannot take over a mount", "err", err)
		return nil
	}
	err = f.keeper.put(m)
	start()
	f.log.Info("took over a mount", "dir", m.Dir(), "portal", m.Portal())
	return errors.Join(err, f.add(m))
}

// put gives a mount to the keeper, if it is one that can be kept.
func (k *keeper) put(m *fuse.Mount) error {
	kept, ok := m.Kept()
	if !ok {
		return nil
	}
	return k.client.Put(mountkeeper.Mount{Key: kept.ID, Description: kept.Description, Files: kept.Files})
}

// drop must be called before a mount is unmounted or forgotten.
func (k *keeper) drop(m *fuse.Mount) {
	if kept, ok := m.Kept(); ok {
		k.client.Drop(kept.ID)
	}
}

// keeperWait is how long a stopping spoke waits for a keeper that is being replaced at the same time.
const keeperWait = 45 * time.Second

// leave reports whether the mounts can be left to the keeper. They are served while it waits.
func (k *keeper) leave(ctx context.Context) bool {
	if k == nil {
		return false
	}
	if !k.following { // the keeper does not yet rely on this process
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, keeperWait)
	defer cancel()
	if !k.client.Leave(ctx) {
		k.log.Error("no mount keeper is running, so the mounts end with this process")
		return false
	}
	return true
}

func (k *keeper) close() {
	if k == nil {
		return
	}
	k.endRetries()
	k.client.Close()
	for _, m := range append(k.inherited, k.unserved...) {
		m.Close()
	}
}
