// Package backup saves a hub's directories to its bucket, so that the bucket alone is enough to restore the hub. Each
// file's content is uploaded once, and a manifest lists the files of one moment.
//
// A backup's name starts with its time. Its files are backup/files/NAME/N. Its manifest, backup/manifests/NAME, is
// written last, and a backup without one does not exist. No key is used twice. The format is in docs/internals/formats/backup.md.
//
// Only one process at a time may save and prune, while others may read.
package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Prefix starts all keys of backups. Garbage collection must leave them alone.
const Prefix = "backup/"

const (
	files     = Prefix + "files/"
	manifests = Prefix + "manifests/"
	version   = 1
	// maxManifest bounds a manifest, in bytes: some 100,000 files.
	maxManifest = 32 << 20
	// maxFile limits a file, which is held in memory while it is uploaded.
	maxFile = 1 << 30
)

// Manifest is one backup.
type Manifest struct {
	Version int       `json:"version"`
	Cluster string    `json:"cluster"` // ID of the hub cluster
	Taken   time.Time `json:"taken"`   // when the backup began; its content is no older
	Files   []File    `json:"files"`

	name string // under which it was read
}

// File is one file of a backup.
type File struct {
	Path string `json:"path"` // in the hub's directory, with '/'
	Size int64  `json:"size"`
	Sum  string `json:"sum"` // SHA-256, hexadecimal
	Key  string `json:"key"`
}

// List returns the names of all backups, oldest first.
func List(ctx context.Context, b storage.Bucket) (names []string, err error) {
	for o, err := range b.List(ctx, manifests, "") {
		if err != nil {
			return nil, fmt.Errorf("backup: list: %w", err)
		}
		names = append(names, strings.TrimPrefix(o.Key, manifests))
	}
	return names, nil
}

// Read returns the manifest of a backup.
func Read(ctx context.Context, b storage.Bucket, name string) (m Manifest, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("backup %s: %w", name, err)
		}
	}()
	size, err := b.Size(ctx, manifests+name)
	if err != nil {
		return m, err
	}
	if size > maxManifest {
		return m, storage.ErrCorrupt
	}
	p := make([]byte, size)
	if err := b.Get(ctx, manifests+name, 0, p); err != nil {
		return m, err
	}
	d := json.NewDecoder(bytes.NewReader(p))
	d.DisallowUnknownFields()
	if err := d.Decode(&m); err != nil {
		return m, errors.Join(storage.ErrCorrupt, err)
	}
	if m.Version != version {
		return m, fmt.Errorf("version %d is not known: %w", m.Version, storage.ErrInvalid)
	}
	m.name = name
	return m, nil
}

// Restore durably writes the verified files of a backup below dir. An existing file with other content is an error.
func Restore(ctx context.Context, b storage.Bucket, m Manifest, dir disk.Dir) error {
	parents := make([]disk.Dir, len(m.Files))
	for i, f := range m.Files {
		var err error
		if parents[i], err = makeParents(dir, f.Path); err != nil {
			return fmt.Errorf("backup: restore %s: %w", f.Path, err)
		}
	}
	work := newTransfers(ctx)
	for i, f := range m.Files {
		work.start(f.Size, func(ctx context.Context) error {
			if err := restore(ctx, b, f, parents[i]); err != nil {
				return fmt.Errorf("backup: restore %s: %w", f.Path, err)
			}
			return nil
		})
	}
	return work.wait()
}

// makeParents creates the directories of a path below dir, and returns the last.
func makeParents(dir disk.Dir, path string) (_ disk.Dir, err error) {
	names := strings.Split(path, "/")
	for _, name := range names[:len(names)-1] { // a Dir refuses ".." and the like
		if dir, err = dir.Dir(name); err != nil {
			return nil, err
		}
	}
	return dir, nil
}

// restore writes a file into its own directory.
func restore(ctx context.Context, b storage.Bucket, f File, dir disk.Dir) error {
	if f.Size < 0 || f.Size > maxFile {
		return storage.ErrCorrupt
	}
	p := make([]byte, f.Size)
	if f.Size > 0 {
		if err := b.Get(ctx, f.Key, 0, p); err != nil {
			return err
		}
	}
	if sum := sha256.Sum256(p); hex.EncodeToString(sum[:]) != f.Sum {
		return storage.ErrCorrupt
	}
	out, err := dir.Open(f.Path[strings.LastIndex(f.Path, "/")+1:], disk.CreateNew)
	if err != nil {
		return err
	}
	if len(p) > 0 {
		_, err = out.WriteAt(p, 0)
	}
	return errors.Join(err, out.Sync(), out.Close(), dir.Sync())
}

// Prune keeps the newest backups and removes the others, with the files that only they use. It returns the time of the
// oldest one that it keeps. Packs that were in use at that time must stay in the bucket.
//
// An object that the bucket refuses to delete stops no other, and the time is then returned with the error. After other errors it is zero.
func Prune(ctx context.Context, b storage.Bucket, keep int) (oldest time.Time, err error) {
	names, err := List(ctx, b)
	if err != nil || len(names) == 0 {
		return oldest, err
	}
	gone := names[:max(len(names)-max(keep, 1), 0)]
	names = names[len(gone):]
	used := map[string]bool{}
	for i, name := range names {
		m, err := Read(ctx, b, name)
		if err != nil {
			return time.Time{}, err
		}
		if i == 0 {
			oldest = m.Taken
		}
		for _, f := range m.Files {
			used[f.Key] = true
		}
	}
	// Manifests go first. One that cannot be deleted still loses its files, because its packs are not kept either.
	var oldManifests, unused []string
	for _, name := range gone {
		oldManifests = append(oldManifests, manifests+name)
	}
	for o, err := range b.List(ctx, files, "") {
		if err != nil {
			return time.Time{}, fmt.Errorf("backup: list: %w", err)
		}
		if o.Key >= files+names[0] { // belongs to a kept backup, or a recent unfinished one
			break
		}
		if !used[o.Key] {
			unused = append(unused, o.Key)
		}
	}
	return oldest, cmp.Or(removeAll(ctx, b, oldManifests), removeAll(ctx, b, unused))
}

// removeAll tries every key, several at once, and returns one of the refusals.
func removeAll(ctx context.Context, b storage.Bucket, keys []string) error {
	var requests errgroup.Group
	requests.SetLimit(maxTransfers)
	for _, key := range keys {
		requests.Go(func() error {
			if err := b.Delete(ctx, key); err != nil {
				return fmt.Errorf("backup: remove %s: %w", key, err)
			}
			return nil
		})
	}
	return requests.Wait()
}
