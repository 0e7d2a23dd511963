package hubnode

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// This file proves that a bucket is this hub's. OWNER names the cluster. A restored hub has the same cluster ID,
// so each restore also begins a generation, and only the newest one may use the bucket.

// The keys of these objects. They hold no secrets and are never encrypted.
const (
	generationPrefix = "claims/generation-"
	probePrefix      = "claims/probe-"
	askKey           = "claims/ask"   // a restore asks whether a hub is running
	aliveKey         = "claims/alive" // a hub answers
)

// A hub checks its bucket every watchEvery, and a restore waits answerTime for a running hub to answer.
var watchEvery, answerTime = 5 * time.Second, 12 * time.Second

// generationFile has the generation of a data directory.
const generationFile = "generation"

func generationKey(n uint64) string { return generationPrefix + strconv.FormatUint(n, 10) }

// ownedBucket is a bucket that deletes only while it is still this hub's.
type ownedBucket struct {
	storage.Bucket
	cluster    string
	generation uint64

	mu       sync.Mutex // guards verified
	verified time.Time
}

// verifyOwner checks that the bucket is this hub's. ErrDenied: it is not.
func (t *ownedBucket) verifyOwner(ctx context.Context) error {
	owner, err := pack.OwnerOf(ctx, t.Bucket)
	switch {
	case errors.Is(err, storage.ErrNotExist):
		return fmt.Errorf("the bucket has no %s object, so it is not the one that this hub has used: check [hub.bucket]; "+
			"if the object was deleted, create it with the line \"spokefs owner 1 %s\": %w", pack.OwnerKey, t.cluster, storage.ErrDenied)
	case err != nil:
		return err
	case owner != t.cluster:
		return fmt.Errorf("%s: the bucket belongs to cluster %q: %w", pack.OwnerKey, owner, storage.ErrDenied)
	}
	superseded, err := t.superseded(ctx)
	if superseded {
		return t.errSuperseded()
	}
	return err
}

func (t *ownedBucket) superseded(ctx context.Context) (bool, error) {
	return exists(ctx, t.Bucket, generationKey(t.generation+1))
}

func (t *ownedBucket) errSuperseded() error {
	return fmt.Errorf("a restored hub has taken over the bucket; "+
		"if that hub is gone for good and was never confirmed, delete the object %s: %w",
		generationKey(t.generation+1), storage.ErrDenied)
}

// ReleasesBodies implements storage.Releaser.
func (t *ownedBucket) ReleasesBodies() storage.Bucket {
	if storage.ReleasesBodies(t.Bucket) {
		return t
	}
	return nil
}

// Delete implements storage.Bucket.
func (t *ownedBucket) Delete(ctx context.Context, key string) error {
	t.mu.Lock()
	var err error
	if now := time.Now(); now.Sub(t.verified) >= watchEvery {
		if err = t.verifyOwner(ctx); err == nil {
			t.verified = now
		}
	}
	t.mu.Unlock()
	if err != nil {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	return t.Bucket.Delete(ctx, key)
}

func exists(ctx context.Context, b storage.Bucket, key string) (bool, error) {
	_, err := b.Size(ctx, key)
	if errors.Is(err, storage.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

var errOverwrites = errors.New("the object store ignores If-None-Match on PUT, which keeps two hubs from claiming one bucket: " +
	"use another store, or set hub.bucket.allow_overwrites = true")

// checkConditionalWrites writes one key twice, and expects the second write to be refused.
func checkConditionalWrites(ctx context.Context, b storage.Bucket) error {
	key := probePrefix + rand.Text()
	if err := b.Put(ctx, key, []byte("first")); err != nil {
		return err
	}
	defer b.Delete(ctx, key) // a leftover probe is harmless
	switch err := b.Put(ctx, key, []byte("second")); {
	case err == nil:
		return errOverwrites
	case errors.Is(err, storage.ErrExist):
		return nil
	default:
		return err
	}
}

// watch answers restores that ask whether a hub is running. It returns an error if a restore has taken over
// anyway, which can happen while this node cannot reach the bucket. A failed request is retried in the next round.
func (b *hubBucket) watch(ctx context.Context) error {
	t := b.owned
	for {
		if superseded, _ := t.superseded(ctx); superseded {
			return t.errSuperseded()
		}
		answerIfAsked(ctx, t.Bucket)
		if !pause(ctx, watchEvery) {
			return nil
		}
	}
}

func answerIfAsked(ctx context.Context, b storage.Bucket) {
	if asked, _ := exists(ctx, b, askKey); asked {
		b.Put(ctx, aliveKey, []byte("alive\n"))
	}
}

// askForHub reports whether a running hub answers through a bucket.
func askForHub(ctx context.Context, b storage.Bucket) (alive bool, _ error) {
	if err := errors.Join(b.Delete(ctx, aliveKey), b.Put(ctx, askKey, []byte("ask\n"))); err != nil {
		return false, err
	}
	defer b.Delete(context.WithoutCancel(ctx), askKey)
	for deadline := time.Now().Add(answerTime); time.Now().Before(deadline) && pause(ctx, watchEvery/5); {
		if alive, err := exists(ctx, b, aliveKey); alive || err != nil {
			return alive, err
		}
	}
	return false, ctx.Err()
}

// checkAbandoned returns an error if a running hub answers through the bucket.
func checkAbandoned(ctx context.Context, b storage.Bucket) error {
	alive, err := askForHub(ctx, b)
	if alive {
		return fmt.Errorf("a running hub uses this bucket: stop it first, or test the backup with --verify: %w", storage.ErrDenied)
	}
	return err
}

// newestGeneration returns the number of restores that a bucket has seen.
func newestGeneration(ctx context.Context, b storage.Bucket) (n uint64, err error) {
	for ; ; n++ {
		if more, err := exists(ctx, b, generationKey(n+1)); !more {
			return n, err
		}
	}
}

// beginGeneration begins a generation for the hub in dir. Of two restores at once, one fails.
func beginGeneration(ctx context.Context, b storage.Bucket, dir disk.Dir) error {
	n, err := newestGeneration(ctx, b)
	if err != nil {
		return err
	}
	if err := b.Put(ctx, generationKey(n+1), []byte(rand.Text()+"\n")); err != nil {
		return fmt.Errorf("take over the bucket: %w", err)
	}
	return writeNumber(dir, generationFile, n+1)
}

func writeNumber(dir disk.Dir, name string, n uint64) error {
	return disk.WriteFile(dir, name, strconv.AppendUint(nil, n, 10))
}

// readNumber returns 0 if there is no such file.
func readNumber(dir disk.Dir, name string) (uint64, error) {
	p, err := disk.ReadFile(dir, name)
	if err != nil || len(p) == 0 {
		return 0, err
	}
	return strconv.ParseUint(string(p), 10, 64)
}

var errOtherBucket = errors.New("this node's bucket is not the hub's: all nodes need the same [hub.bucket]")

// offerProbe writes an object that the hub must find before it lets this node join, and stores the bucket's
// generation in dir. The caller must call remove.
func offerProbe(ctx context.Context, cfg config.Bucket, dir disk.Dir, h host.Host) (key string, remove func(), err error) {
	b, err := h.OpenBucket(ctx, cfg)
	if err != nil {
		return "", nil, err
	}
	if _, err := pack.OwnerOf(ctx, b); errors.Is(err, storage.ErrNotExist) {
		return "", nil, errOtherBucket
	} else if err != nil {
		return "", nil, err
	}
	n, err := newestGeneration(ctx, b)
	if err == nil {
		err = writeNumber(dir, generationFile, n)
	}
	if err != nil {
		return "", nil, err
	}
	key = probePrefix + rand.Text()
	return key, func() { b.Delete(ctx, key) }, b.Put(ctx, key, []byte("join\n"))
}

// findProbe checks the object of a node that wants to join. Nodes of older releases offer none.
func (b *hubBucket) findProbe(ctx context.Context, key string) error {
	if key == "" {
		return nil
	}
	if !strings.HasPrefix(key, probePrefix) || strings.Count(key, "/") != 1 {
		return &fabric.Error{Op: "join hub", Code: fabric.Invalid}
	}
	found, err := exists(ctx, b.stored, key)
	switch {
	case err != nil:
		return &fabric.Error{Op: "join hub", Code: fabric.Unavailable, Err: err}
	case !found:
		return &fabric.Error{Op: "join hub", Code: fabric.Precondition, Err: errOtherBucket}
	}
	return nil
}
