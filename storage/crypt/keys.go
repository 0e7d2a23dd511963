package crypt

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/storage"
)

const (
	prefix     = "keys/" // of the objects that hold data keys
	maxWrapped = 4 << 10 // bytes
)

// Refresh is how long a Bucket may keep writing with a data key after another process has rotated it.
const Refresh = time.Minute

// keyName names a data key. The upper half of id counts rotations. The lower half is random, so processes that create a
// key at the same time need not agree: both keys are valid.
type keyName struct {
	scope string
	id    uint64
}

func (n keyName) String() string { return fmt.Sprintf("%s/%016x", n.scope, n.id) }

// Key is a data key as the bucket has it.
type Key struct {
	Scope   string
	Version int    // from 1 on
	Master  string // the KMS's name of the key that wraps it; see also WrappedBy

	name   keyName
	object storage.Object
}

// Keys lists the data keys in a bucket by scope and version. With none, nothing in it is encrypted.
func Keys(ctx context.Context, stored storage.Bucket) ([]Key, error) { return list(ctx, stored, "") }

func list(ctx context.Context, stored storage.Bucket, start string) (keys []Key, err error) {
	for o, err := range stored.List(ctx, prefix+start, "") {
		if err != nil {
			return nil, err
		}
		parts := strings.Split(o.Key, "/")
		if len(parts) != 4 || o.Size > maxWrapped {
			continue // not ours
		}
		if id, err := strconv.ParseUint(parts[2], 16, 64); err == nil {
			master, _, _ := strings.Cut(parts[3], ".")
			keys = append(keys, Key{parts[1], int(id >> 32), master, keyName{parts[1], id}, o})
		}
	}
	return keys, nil
}

// dataKey unwraps and caches a data key. It returns ErrCorrupt if the bucket has no intact copy.
func (b *Bucket) dataKey(ctx context.Context, name keyName) ([]byte, error) {
	b.mu.Lock()
	secret := b.keys[name]
	b.mu.Unlock()
	if secret != nil {
		return secret, nil
	}
	copies, err := list(ctx, b.next, name.String()+"/")
	if err != nil {
		return nil, err
	}
	err = fmt.Errorf("it is not in the bucket: %w", storage.ErrCorrupt)
	for _, k := range copies { // several while it is being wrapped again
		if secret, err = b.unwrap(ctx, k); err == nil {
			return secret, nil
		}
	}
	return nil, fmt.Errorf("data key %s%s: %w", prefix, name, err)
}

func (b *Bucket) readWrapped(ctx context.Context, k Key) ([]byte, error) {
	wrapped := make([]byte, k.object.Size)
	err := b.next.Get(ctx, k.object.Key, 0, wrapped)
	if errors.Is(err, storage.ErrNotExist) {
		return nil, fmt.Errorf("it is being wrapped again: %w", storage.ErrUnavailable)
	}
	return wrapped, err
}

// unwrap reads one copy of a key, and remembers both.
func (b *Bucket) unwrap(ctx context.Context, k Key) (secret []byte, _ error) {
	wrapped, err := b.readWrapped(ctx, k)
	if err != nil {
		return nil, err
	}
	if wrapper, ok := k.wrapper(); ok {
		secret, err = b.unwrapWith(ctx, wrapper, k.name, wrapped)
	} else {
		secret, err = b.kms.Unwrap(ctx, k.Master, wrapped, k.name.String())
	}
	if err != nil {
		return nil, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.keys[k.name] == nil {
		b.keys[k.name] = secret
	}
	b.intact[k.name] = intactCopy{k.object, wrapped}
	return secret, nil
}

// store writes another copy of a data key under the current key of the KMS or of its tenant, and checks that it reads back.
func (b *Bucket) store(ctx context.Context, name keyName, secret []byte) error {
	master, wrapped, err := b.wrap(ctx, name, secret)
	if err != nil {
		return err
	}
	if len(wrapped) > maxWrapped || strings.ContainsAny(master, "./") {
		return fmt.Errorf("the KMS gave %d bytes under %q: %w", len(wrapped), master, storage.ErrInvalid)
	}
	o := storage.Object{Key: fmt.Sprintf("%s%s/%s.%s", prefix, name, master, rand.Text()), Size: int64(len(wrapped))}
	if err := b.next.Put(ctx, o.Key, wrapped); err != nil {
		return err
	}
	back, err := b.unwrap(ctx, Key{Master: master, name: name, object: o})
	if err == nil && !bytes.Equal(back, secret) {
		err = fmt.Errorf("%s does not read back: %w", o.Key, storage.ErrCorrupt)
	}
	return err
}

// current returns the ID of a scope's newest data key, and creates one if there is none.
func (b *Bucket) current(ctx context.Context, scope string) (uint64, error) {
	b.mu.Lock()
	c, ok := b.newest[scope]
	b.mu.Unlock()
	if ok && time.Since(c.asked) < Refresh {
		return c.id, nil
	}
	id, err := b.last(ctx, scope)
	if err != nil {
		return 0, err
	}
	if id == 0 {
		return b.create(ctx, scope, 1)
	}
	return b.choose(scope, id), nil
}

// last returns the ID of a scope's newest key in the bucket, or 0.
func (b *Bucket) last(ctx context.Context, scope string) (uint64, error) {
	keys, err := list(ctx, b.next, scope+"/")
	if len(keys) == 0 {
		return 0, err
	}
	return keys[len(keys)-1].name.id, nil
}

// choose never goes back to an older key.
func (b *Bucket) choose(scope string, id uint64) uint64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	id = max(id, b.newest[scope].id)
	b.newest[scope] = choice{id, time.Now()}
	return id
}

func (b *Bucket) create(ctx context.Context, scope string, version uint64) (uint64, error) {
	var random [keyLen + 4]byte
	rand.Read(random[:])
	name := keyName{scope, version<<32 | uint64(binary.BigEndian.Uint32(random[keyLen:]))}
	if err := b.store(ctx, name, random[:keyLen]); err != nil {
		return 0, fmt.Errorf("new data key of %s: %w", scope, err)
	}
	return b.choose(scope, name.id), nil
}

// Rotate gives a scope a new data key for future writes. The older ones stay for reading.
func (b *Bucket) Rotate(ctx context.Context, scope string) error {
	id, err := b.last(ctx, scope)
	if err == nil {
		_, err = b.create(ctx, scope, id>>32+1)
	}
	return err
}

// Unlock unwraps all data keys, so that a wrong master key shows now and not at some later read.
func (b *Bucket) Unlock(ctx context.Context) error {
	keys, err := Keys(ctx, b.next)
	for i := 0; err == nil && i < len(keys); i++ {
		_, err = b.dataKey(ctx, keys[i].name)
	}
	return err
}

// Rewrap wraps all keys that the KMS has wrapped with its current master key, and touches no other object. It is safe to
// interrupt or to run in several processes, because a copy is deleted only by a process that has written a later one.
func (b *Bucket) Rewrap(ctx context.Context) error {
	keys, err := Keys(ctx, b.next)
	if err != nil {
		return err
	}
	return b.rewrap(ctx, slices.DeleteFunc(keys, func(k Key) bool { _, byTenant := k.wrapper(); return byTenant }))
}

func (b *Bucket) rewrap(ctx context.Context, keys []Key) error {
	for i, k := range keys {
		if i == 0 || keys[i-1].name != k.name {
			secret, err := b.dataKey(ctx, k.name)
			if err != nil {
				return err
			}
			if err := b.store(ctx, k.name, secret); err != nil {
				return fmt.Errorf("wrap data key %s: %w", k.name, err)
			}
		}
		if err := b.next.Delete(ctx, k.object.Key); err != nil {
			return err
		}
	}
	return nil
}
