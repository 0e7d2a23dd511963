package backup

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"sync"
	"time"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/disk"
)

// Source is a directory whose plain files are saved, under a path. Files do not change meanwhile.
type Source struct {
	Path   string
	Dir    disk.Dir
	Except string // begins the names of files that are left out, unless it is empty
}

// Saver makes backups, and remembers the checksums of tables so that each is read only once. The zero value is ready for use.
type Saver struct {
	sums map[table]string // of the last backup
}

// table identifies a file of a Pebble database that never changes.
type table struct {
	database any
	name     string
	size     int64
}

// item is a file on its way into a backup.
type item struct {
	File
	dir   disk.Dir
	name  string
	table table // zero for other files
}

// Save uploads the files that the last backup lacks and then the manifest, and returns the backup's name.
func Save(ctx context.Context, b storage.Bucket, cluster string, now time.Time, from []Source) (string, error) {
	return new(Saver).Save(ctx, b, cluster, now, from, nil)
}

// Save is like the function Save. databases has, by path, a comparable value for each source that is a checkpoint of a Pebble
// database. It must differ for a database whose tables may have other content under the same names.
func (s *Saver) Save(
	ctx context.Context, b storage.Bucket, cluster string, now time.Time, from []Source, databases map[string]any,
) (string, error) {
	return s.SaveNamed(ctx, b, cluster, now, now, from, databases)
}

// SaveNamed is Save for a backup whose name has another time, from NextTime.
func (s *Saver) SaveNamed(
	ctx context.Context, b storage.Bucket, cluster string, now, named time.Time, from []Source, databases map[string]any,
) (string, error) {
	known, err := reusable(ctx, b)
	if err != nil {
		return "", err
	}
	var id [8]byte
	rand.Read(id[:])
	name := named.UTC().Format(timeFormat) + "-" + hex.EncodeToString(id[:])
	items, err := listItems(name, from, databases)
	if err != nil {
		return "", err
	}
	up := &uploader{bucket: b, keys: known}
	work := newTransfers(ctx)
	for _, it := range items {
		if sum, ok := s.sums[it.table]; ok && up.reuse(&it.File, sum) {
			continue
		}
		work.start(it.Size, func(ctx context.Context) error {
			if err := up.save(ctx, it); err != nil {
				return fmt.Errorf("backup: %s: %w", it.Path, err)
			}
			return nil
		})
	}
	if err := work.wait(); err != nil {
		return "", err
	}
	m := Manifest{Version: version, Cluster: cluster, Taken: now.UTC()}
	s.sums = map[table]string{}
	for _, it := range items {
		m.Files = append(m.Files, it.File)
		if it.table.database != nil {
			s.sums[it.table] = it.Sum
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

func listItems(backup string, from []Source, databases map[string]any) (items []*item, _ error) {
	for _, s := range from {
		list, err := s.Dir.List()
		if err != nil {
			return nil, fmt.Errorf("backup: %s: %w", s.Path, err)
		}
		for _, e := range list {
			if !e.Plain || s.Except != "" && strings.HasPrefix(e.Name, s.Except) {
				continue
			}
			it := &item{dir: s.Dir, name: e.Name}
			it.File = File{Path: s.Path + "/" + e.Name, Size: e.Size, Key: fmt.Sprintf("%s%s/%d", files, backup, len(items))}
			if kind := path.Ext(e.Name); databases[s.Path] != nil && (kind == ".sst" || kind == ".blob") {
				it.table = table{databases[s.Path], e.Name, e.Size}
			}
			items = append(items, it)
		}
	}
	return items, nil
}

// reusable returns, by checksum, the keys of the last backup's files that are still in the bucket. A backup with lost objects
// or a damaged manifest must not spoil later ones.
func reusable(ctx context.Context, b storage.Bucket) (map[string]string, error) {
	known := map[string]string{}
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
			known[f.Sum] = f.Key
		}
	}
	return known, nil
}

// uploader uploads each content once. It is safe for concurrent use.
type uploader struct {
	bucket storage.Bucket

	mu   sync.Mutex
	keys map[string]string // by checksum: the objects that exist, or are being uploaded
}

// reuse points a file at the object that has its content, and reports whether there is one.
func (u *uploader) reuse(f *File, sum string) bool {
	u.mu.Lock()
	defer u.mu.Unlock()
	key, ok := u.keys[sum]
	if ok {
		f.Sum, f.Key = sum, key
	}
	return ok
}

// claim returns the key of the object for some content, which is the given one if there is none yet.
func (u *uploader) claim(sum, key string) string {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.keys[sum] == "" {
		u.keys[sum] = key
	}
	return u.keys[sum]
}

// save reads a file and uploads it, unless its content is in the bucket.
func (u *uploader) save(ctx context.Context, it *item) error {
	p, err := read(it.dir, it.name)
	if err != nil {
		return err
	}
	sum, own := sha256.Sum256(p), it.Key
	it.Size = int64(len(p))
	it.Sum = hex.EncodeToString(sum[:])
	it.Key = u.claim(it.Sum, own)
	if it.Key != own || len(p) == 0 { // some stores have no empty objects
		return nil
	}
	return u.bucket.Put(ctx, it.Key, p)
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
