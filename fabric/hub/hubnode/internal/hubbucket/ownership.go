// Package hubbucket proves that a bucket is a hub's own, and unlocks its encryption.
package hubbucket

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/datadir"
	"github.com/spokefs/spokefs/fabric/hub/hubnode/internal/jobs"
	"github.com/spokefs/spokefs/internal/longlock"
	"github.com/spokefs/spokefs/internal/retry"
	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
	"github.com/spokefs/spokefs/storage/pack"
)

// This file proves that a bucket is this hub's. OWNER names the cluster. A restored hub has the same cluster ID,
// so each restore also begins a generation, and only the newest one may use the bucket.

// The keys of these objects. They hold no secrets and are never encrypted.
const (
	generationPrefix = "claims/generation-"
	ProbePrefix      = "claims/probe-"
	askKey           = "claims/ask"   // a restore asks whether a hub is running
	aliveKey         = "claims/alive" // a hub answers
)

// A hub checks its bucket every WatchEvery, and a restore waits AnswerTime for a running hub to answer.
var WatchEvery, AnswerTime = 5 * time.Second, 12 * time.Second

func generationKey(n uint64) string { return generationPrefix + strconv.FormatUint(n, 10) }

// Claims is the set of a bucket's keys below claims/. One listing answers all that a node must keep asking a bucket.
type Claims map[string]bool

// ReadClaims lists a bucket's claims.
func ReadClaims(ctx context.Context, b storage.Bucket) (Claims, error) {
	claims := Claims{}
	for o, err := range b.List(ctx, "claims/", "") {
		if err != nil {
			return nil, err
		}
		claims[o.Key] = true
	}
	return claims, nil
}

// Asked reports whether a caller of AskForHub waits for an Answer.
func (c Claims) Asked() bool { return c[askKey] }

// Owned is a bucket that deletes only while it is still this hub's.
type Owned struct {
	storage.Bucket
	Cluster    string
	Generation uint64

	mu       longlock.Mutex // guards verified
	verified time.Time
}

// VerifyOwner checks that the bucket is this hub's. ErrDenied: it is not.
func (t *Owned) VerifyOwner(ctx context.Context) error {
	owner, err := pack.OwnerOf(ctx, t.Bucket)
	switch {
	case errors.Is(err, storage.ErrNotExist):
		return fmt.Errorf("the bucket has no %s object, so it is not the one that this hub has used: check [hub.bucket]; "+
			"if the object was deleted, create it with the line \"spokefs owner 1 %s\": %w", pack.OwnerKey, t.Cluster, storage.ErrDenied)
	case err != nil:
		return err
	case owner != t.Cluster:
		return fmt.Errorf("%s: the bucket belongs to cluster %q: %w", pack.OwnerKey, owner, storage.ErrDenied)
	}
	superseded, err := Exists(ctx, t.Bucket, generationKey(t.Generation+1))
	if superseded {
		return t.errSuperseded()
	}
	return err
}

func (t *Owned) errSuperseded() error {
	return fmt.Errorf("a restored hub has taken over the bucket; "+
		"if that hub is gone for good and was never confirmed, delete the object %s: %w",
		generationKey(t.Generation+1), storage.ErrDenied)
}

// ReleasesBodies implements storage.Releaser.
func (t *Owned) ReleasesBodies() storage.Bucket {
	if storage.ReleasesBodies(t.Bucket) {
		return t
	}
	return nil
}

// Delete implements storage.Bucket.
func (t *Owned) Delete(ctx context.Context, key string) error {
	t.mu.Lock()
	var err error
	if now := time.Now(); now.Sub(t.verified) >= WatchEvery {
		if err = t.VerifyOwner(ctx); err == nil {
			t.verified = now
		}
	}
	t.mu.Unlock()
	if err != nil {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	return t.Bucket.Delete(ctx, key)
}

// Exists reports whether a bucket has an object.
func Exists(ctx context.Context, b storage.Bucket, key string) (bool, error) {
	_, err := b.Size(ctx, key)
	if errors.Is(err, storage.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

// ErrOverwrites means that a store has no conditional writes.
var ErrOverwrites = errors.New("the object store ignores If-None-Match on PUT, which keeps two hubs from claiming one bucket: " +
	"use another store, or set hub.bucket.allow_overwrites = true")

// CheckConditionalWrites writes one key twice, and expects the second write to be refused.
func CheckConditionalWrites(ctx context.Context, b storage.Bucket) error {
	key := ProbePrefix + rand.Text()
	if err := b.Put(ctx, key, []byte("first")); err != nil {
		return err
	}
	defer b.Delete(ctx, key) // a leftover probe is harmless
	switch err := b.Put(ctx, key, []byte("second")); {
	case err == nil:
		return ErrOverwrites
	case errors.Is(err, storage.ErrExist):
		return nil
	default:
		return err
	}
}

// Watch answers restores that ask whether a hub is running. It returns an error if a restore has taken over
// anyway, which can happen while this node cannot reach the bucket. A failed request is retried in the next round.
func (t *Owned) Watch(ctx context.Context, runner *jobs.Runner) error {
	job := runner.Track(jobs.Job{Name: "check the bucket", Patience: time.Minute}) // so that an idle hub notices an outage too
	defer job.Forget()
	for {
		superseded := false
		job.Attempt(ctx, func(ctx context.Context) error {
			claims, err := ReadClaims(ctx, t.Bucket)
			superseded = claims[generationKey(t.Generation+1)]
			if claims.Asked() && !superseded {
				Answer(ctx, t.Bucket, nil)
			}
			return err
		})
		if superseded {
			return t.errSuperseded()
		}
		if !retry.Sleep(ctx, WatchEvery) {
			return nil
		}
	}
}

// An answer is aliveLine, and then up to maxObstacle characters that say why the hub cannot hand over.
const (
	aliveLine   = "alive\n"
	maxObstacle = 1000
)

// Answer tells a caller of AskForHub that this hub runs. obstacle, if not nil, keeps it from handing over.
func Answer(ctx context.Context, b storage.Bucket, obstacle error) {
	answer := []byte(aliveLine)
	if obstacle != nil {
		answer = fmt.Appendf(answer, "%.*s", maxObstacle, obstacle)
	}
	b.Put(ctx, aliveKey, answer) // or the next look does
}

// ReadObstacle returns why the hub that has answered AskForHub cannot hand over, or "".
func ReadObstacle(ctx context.Context, b storage.Bucket) (string, error) {
	size, err := b.Size(ctx, aliveKey)
	if err != nil {
		return "", err
	}
	answer := make([]byte, min(size, 8*maxObstacle))
	if err := b.Get(ctx, aliveKey, 0, answer); err != nil {
		return "", err
	}
	return strings.TrimPrefix(string(answer), aliveLine), nil
}

// AskForHub reports whether a running hub answers through a bucket.
func AskForHub(ctx context.Context, b storage.Bucket) (alive bool, _ error) {
	if err := errors.Join(b.Delete(ctx, aliveKey), b.Put(ctx, askKey, []byte("ask\n"))); err != nil {
		return false, err
	}
	defer b.Delete(context.WithoutCancel(ctx), askKey)
	for deadline := time.Now().Add(AnswerTime); time.Now().Before(deadline) && retry.Sleep(ctx, WatchEvery/5); {
		if alive, err := Exists(ctx, b, aliveKey); alive || err != nil {
			return alive, err
		}
	}
	return false, ctx.Err()
}

// CheckAbandoned returns an error if a running hub answers through the bucket.
func CheckAbandoned(ctx context.Context, b storage.Bucket) error {
	alive, err := AskForHub(ctx, b)
	if alive {
		return fmt.Errorf("a running hub uses this bucket: stop it first, or test the backup with --verify: %w", storage.ErrDenied)
	}
	return err
}

// newestGeneration returns the number of restores that a bucket has seen.
func newestGeneration(ctx context.Context, b storage.Bucket) (n uint64, err error) {
	for ; ; n++ {
		if more, err := Exists(ctx, b, generationKey(n+1)); !more {
			return n, err
		}
	}
}

// BeginGeneration begins a generation for the hub in dir. Of two restores at once, one fails.
func BeginGeneration(ctx context.Context, b storage.Bucket, dir disk.Dir) error {
	n, err := newestGeneration(ctx, b)
	if err != nil {
		return err
	}
	if err := b.Put(ctx, generationKey(n+1), []byte(rand.Text()+"\n")); err != nil {
		return fmt.Errorf("take over the bucket: %w", err)
	}
	return datadir.WriteNumber(dir, datadir.GenerationFile, n+1)
}

// ErrOtherBucket refuses a node that wants to join.
var ErrOtherBucket = errors.New("this node's bucket is not the hub's: all nodes need the same [hub.bucket]")

// OfferProbe writes an object that the hub must find before it lets this node join, and stores the bucket's
// generation in dir. The caller must call remove.
func OfferProbe(ctx context.Context, cfg config.Bucket, dir disk.Dir, h host.Host) (key string, remove func(), err error) {
	b, err := h.OpenBucket(ctx, cfg)
	if err != nil {
		return "", nil, err
	}
	if _, err := pack.OwnerOf(ctx, b); errors.Is(err, storage.ErrNotExist) {
		return "", nil, ErrOtherBucket
	} else if err != nil {
		return "", nil, err
	}
	n, err := newestGeneration(ctx, b)
	if err == nil {
		err = datadir.WriteNumber(dir, datadir.GenerationFile, n)
	}
	if err != nil {
		return "", nil, err
	}
	key = ProbePrefix + rand.Text()
	return key, func() { b.Delete(ctx, key) }, b.Put(ctx, key, []byte("join\n"))
}

// FindProbe checks the object of a node that wants to join.
func FindProbe(ctx context.Context, b storage.Bucket, key string) error {
	if !strings.HasPrefix(key, ProbePrefix) || strings.Count(key, "/") != 1 {
		return &fabric.Error{Op: "join hub", Code: fabric.Invalid}
	}
	found, err := Exists(ctx, b, key)
	switch {
	case err != nil:
		return &fabric.Error{Op: "join hub", Code: fabric.Unavailable, Err: err}
	case !found:
		return &fabric.Error{Op: "join hub", Code: fabric.Precondition, Err: ErrOtherBucket}
	}
	return nil
}
