package harness

import (
	"context"
	"fmt"
	"path/filepath"
)

// Keeper is a process of 'spokefs spoke keep-mounts'.
type Keeper struct {
	Process
	Socket string
}

// NewKeeper returns a keeper that does not run yet. The caller must stop it.
func (w *World) NewKeeper(name string, flags ...string) *Keeper {
	base := filepath.Join(w.Dir, name)
	k := &Keeper{Socket: base + ".sock"}
	k.Process = Process{name: name, log: base + ".log", args: append([]string{w.binary, "spoke", "keep-mounts", k.Socket}, flags...)}
	return k
}

// Config returns the line of Spec.Config that makes a spoke use the keeper.
func (k *Keeper) Config() string { return fmt.Sprintf("mount_keeper = %q\n", k.Socket) }

// Start starts the keeper, and waits until it listens.
func (k *Keeper) Start(ctx context.Context) error {
	ready := make(chan struct{})
	if err := k.start(func(string) { close(ready) }); err != nil {
		return err
	}
	return k.await(ctx, ready)
}
