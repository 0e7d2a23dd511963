// Package backup saves a hub's directories to its bucket, so that the bucket alone is enough to restore the hub. Each
// file's content is uploaded once, and a manifest lists the files of one moment.
//
// A backup's name starts with its time. Its files are backup/files/NAME/N. Its manifest, backup/manifests/NAME, is
// written last, and a backup without one does not exist. No key is used twice. The format is in docs/formats/backup.md.
//
// Only one process at a time may save and prune, while others may read.
package backup

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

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
}

// File is one file of a backup.
type File struct {
	Path string `json:"path"` // in the hub's directory, with '/'
	Size int64  `json:"size"`
	Sum  string `json:"sum"` // SHA-256, hexadecimal
	Key  string `json:"key"`
}

// Source is a directory whose plain files are saved, under a path. Files do not change meanwhile.
type Source struct {
	Path string
	Dir  disk.Dir
}

// Save uploads the files that the last backup lacks and then the manifest, and returns the backup's name.
func Save(ctx context.Context, b storage.Bucket, cluster string, now time.Time, from []Source) (string, error) {
	known, err := reusable(ctx, b)
	if err != nil {
		return "", err
	}
	var id [8]byte
	rand.Read(id[:])
	name := now.UTC().Format(timeFormat) + "-" + hex.EncodeToString(id[:])
	m := Manifest{Version: version, Cluster: cluster, Taken: now.UTC()}
	for _, s := range from {
		list, err := s.Dir.List()
		if err != nil {
			return "", fmt.Errorf("backup: %s: %w", s.Path, err)
		}
		for _, e := range list {
			if !e.Plain {
				continue
			}
			f := File{Path: s.Path + "/" + e.Name, Key: fmt.Sprintf("%s%s/%d", files, name, len(m.Files))}
			if err := save(ctx, b, s.Dir, e.Name, &f, known); err != nil {
				return "", fmt.Errorf("backup: %s: %w", f.Path, err)
			}
			m.Files = append(m.Files, f)
		}
	}
	p, err := json.Marshal(m)
	if err == nil {
		err = b.Put(ctx, manifests+name, p)
	}
	if err != nil {
		return "", fmt.Errorf("backup: manifest: %w", err)
	}
	return name, nil
}

// reusable returns, by checksum, the last backup's files that are still in the bucket. A backup with lost objects or a
// damaged manifest must not spoil later ones.
func reusable(ctx context.Context, b storage.Bucket) (map[string]File, error) {
	known := map[string]File{}
	names, err := List(ctx, b)
	if err != nil || len(names) == 0 {
		return known, err
	}
	last, err := Read(ctx, b, names[len(names)-1])
	if errors.Is(err, storage.ErrCorrupt) {
		return known, nil
	}
	if err != nil {
		return nil, err
	}
	byKey := map[string]File{}
	for _, f := range last.Files {
		byKey[f.Key] = f
	}
	for o, err := range b.List(ctx, files, "") {
		if err != nil {
			return nil, fmt.Errorf("backup: list: %w", err)
		}
		if f, ok := byKey[o.Key]; ok && o.Size >= f.Size {
			known[f.Sum] = f
		}
	}
	return known, nil
}

// save uploads one file, unless its content is in the bucket.
func save(ctx context.Context, b storage.Bucket, dir disk.Dir, name string, f *File, known map[string]File) error {
	p, err := read(dir, name)
	if err != nil {
		return err
	}
	sum := sha256.Sum256(p)
	f.Size, f.Sum = int64(len(p)), hex.EncodeToString(sum[:])
	if old, ok := known[f.Sum]; ok {
		f.Key = old.Key
		return nil
	}
	known[f.Sum] = *f
	if len(p) == 0 {
		return nil // some stores have no empty objects
	}
	return b.Put(ctx, f.Key, p)
}

func read(dir disk.Dir, name string) ([]byte, error) {
	f, err := dir.Open(name, disk.ReadOnly)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > maxFile {
		return nil, fmt.Errorf("%d bytes: %w", size, storage.ErrInvalid)
	}
	p := make([]byte, size)
	if size > 0 {
		_, err = f.ReadAt(p, 0)
	}
	return p, err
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
	return m, nil
}

// Restore durably writes the verified files of a backup below dir. An existing file with other content is an error.
func Restore(ctx context.Context, b storage.Bucket, m Manifest, dir disk.Dir) error {
	for _, f := range m.Files {
		if err := restore(ctx, b, f, dir); err != nil {
			return fmt.Errorf("backup: restore %s: %w", f.Path, err)
		}
	}
	return nil
}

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
	names := strings.Split(f.Path, "/")
	for _, name := range names[:len(names)-1] { // a Dir refuses ".." and the like
		var err error
		if dir, err = dir.Dir(name); err != nil {
			return err
		}
	}
	out, err := dir.Open(names[len(names)-1], disk.CreateNew)
	if err != nil {
		return err
	}
	if len(p) > 0 {
		_, err = out.WriteAt(p, 0)
	}
	return errors.Join(err, out.Sync(), out.Close(), dir.Sync())
}

// Prune keeps the newest backups and removes the others, with the files that only they use. It returns the time of the
// oldest one left. Packs that were in use at that time must stay in the bucket.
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
			return oldest, err
		}
		if i == 0 {
			oldest = m.Taken
		}
		for _, f := range m.Files {
			used[f.Key] = true
		}
	}
	for _, name := range gone {
		if err := b.Delete(ctx, manifests+name); err != nil {
			return oldest, fmt.Errorf("backup: remove %s: %w", name, err)
		}
	}
	var unused []string
	for o, err := range b.List(ctx, files, "") {
		if err != nil {
			return oldest, fmt.Errorf("backup: list: %w", err)
		}
		if o.Key >= files+names[0] { // belongs to a kept backup, or a recent unfinished one
			break
		}
		if !used[o.Key] {
			unused = append(unused, o.Key)
		}
	}
	for _, key := range unused {
		if err := b.Delete(ctx, key); err != nil {
			return oldest, fmt.Errorf("backup: remove %s: %w", key, err)
		}
	}
	return oldest, nil
}
