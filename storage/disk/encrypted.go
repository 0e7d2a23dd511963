package disk

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// ErrNotEncrypted means that a file has no valid header: it is in the clear, damaged, or under another key.
var ErrNotEncrypted = errors.New("not encrypted with this key")

// Encryption configures Encrypted.
type Encryption struct {
	Key [32]byte
	// Disposable is for files whose loss is harmless. Nothing is synced unless the caller asks, and a file that is not
	// encrypted with the key reads as empty.
	Disposable bool
}

// rewriteSuffix marks the next version of a file while it is written.
const rewriteSuffix = ".rewrite"

// Encrypted returns a view of dir in which the content of files is encrypted (docs/internals/formats/spoke-encryption.md). Names
// and sizes stay visible, and changes to the ciphertext are not detected. No file may be used through two such views at
// once.
//
// A byte of a key stream is used only once. So a write is cheap only if this view has created the file and has not
// written that range before. Any other write first copies the file under a new key; see [WouldRewrite].
//
// Where a hole or a gap covers only a part of a 512-byte sector, it reads as noise. Link, VFS and Fd are not supported.
func Encrypted(dir Dir, e Encryption) Dir {
	return encryptedDir{dir, "", &encryptedFS{Encryption: e, files: map[string]*sharedFile{}}}
}

// encryptedFS is what the directories of one view share.
type encryptedFS struct {
	Encryption
	mu sync.Mutex // guards files, and is held while names change
	// files has, by path, those that are open or have a key stream that this view may continue.
	files map[string]*sharedFile
}

type encryptedDir struct {
	plain Dir
	path  string // within the view
	fs    *encryptedFS
}

// Open implements Dir.
func (d encryptedDir) Open(name string, m Mode) (File, error) {
	if err := checkName(name); err != nil {
		return nil, err
	}
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	at := path.Join(d.path, name)
	s := d.fs.files[at]
	if s == nil {
		s = &sharedFile{fs: d.fs, dir: d.plain, path: at}
	}
	if s.handles > 0 && m == CreateNew {
		return nil, &fs.PathError{Op: "open", Path: at, Err: fs.ErrExist}
	}
	if s.handles == 0 {
		f, err := d.plain.Open(name, max(m, ReadWrite)) // a later handle may write
		if err != nil {
			return nil, err
		}
		if err := s.adopt(f); err != nil {
			f.Close()
			return nil, fmt.Errorf("%s: %w", path.Join(d.plain.Path(), name), err)
		}
	}
	s.handles++
	d.fs.files[at] = s
	return &encryptedFile{s: s, readOnly: m == ReadOnly}, nil
}

// unlinkLocked forgets a name.
func (e *encryptedFS) unlinkLocked(at string) {
	if s := e.files[at]; s != nil {
		s.unlinked = true
		delete(e.files, at)
	}
}

// Rename implements Dir.
func (d encryptedDir) Rename(old, name string) error {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	if err := d.plain.Rename(old, name); err != nil || old == name {
		return err
	}
	from, to := path.Join(d.path, old), path.Join(d.path, name)
	d.fs.unlinkLocked(to)
	if s := d.fs.files[from]; s != nil {
		delete(d.fs.files, from)
		s.path, d.fs.files[to] = to, s
	}
	return nil
}

// Link implements Dir. A rewrite would part the two names.
func (d encryptedDir) Link(string, string) error { return errors.ErrUnsupported }

// Remove implements Dir.
func (d encryptedDir) Remove(name string) error {
	d.fs.mu.Lock()
	defer d.fs.mu.Unlock()
	if err := d.plain.Remove(name); err != nil {
		return err
	}
	d.fs.unlinkLocked(path.Join(d.path, name))
	d.plain.Remove(name + rewriteSuffix) // a crash may have left one
	return nil
}

// RemoveAll implements Dir.
func (d encryptedDir) RemoveAll(name string) error {
	if err := checkName(name); err != nil {
		return err
	}
	top := path.Join(d.path, name)
	d.fs.mu.Lock()
	for at := range d.fs.files {
		if at == top || strings.HasPrefix(at, top+"/") {
			d.fs.unlinkLocked(at)
		}
	}
	d.fs.mu.Unlock()
	return d.plain.RemoveAll(name)
}

func withoutHeader(i Info) Info {
	if i.Plain {
		i.Size = max(i.Size-dataStart, 0)
	}
	return i
}

// List implements Dir.
func (d encryptedDir) List() ([]Info, error) {
	all, err := d.plain.List()
	all = slices.DeleteFunc(all, func(i Info) bool { return i.Plain && strings.HasSuffix(i.Name, rewriteSuffix) })
	for i := range all {
		all[i] = withoutHeader(all[i])
	}
	return all, err
}

// Stat implements Dir.
func (d encryptedDir) Stat(name string) (Info, error) {
	i, err := d.plain.Stat(name)
	return withoutHeader(i), err
}

// Dir implements Dir.
func (d encryptedDir) Dir(name string) (Dir, error) {
	sub, err := d.plain.Dir(name)
	if err != nil {
		return nil, err
	}
	return encryptedDir{sub, path.Join(d.path, name), d.fs}, nil
}

// Sync implements Dir.
func (d encryptedDir) Sync() error { return d.plain.Sync() }

// Lock implements Dir.
func (d encryptedDir) Lock(name string) (io.Closer, error) { return d.plain.Lock(name) }

// Usage implements Dir.
func (d encryptedDir) Usage() (total, free int64, err error) { return d.plain.Usage() }

// VFS implements Dir. There is none, so that nothing can get around the encryption.
func (d encryptedDir) VFS() (vfs.FS, string) { return nil, "" }

// Path implements Dir.
func (d encryptedDir) Path() string { return d.plain.Path() }

// Convert encrypts or decrypts one file of a plain directory, unless it is in that form already. It replaces the file
// atomically, which is durable after dir.Sync.
func Convert(dir Dir, name string, key [32]byte, encrypt bool) error {
	f, err := dir.Open(name, ReadOnly)
	if err != nil {
		return err
	}
	defer f.Close()
	from, err := readHeader(f, key)
	inClear := errors.Is(err, errNoHeader)
	if err != nil && !inClear {
		return fmt.Errorf("%s: %w", path.Join(dir.Path(), name), err)
	}
	if inClear != encrypt {
		return nil
	}
	var to *keyStream
	if encrypt {
		to = newKeyStream(key)
	}
	size, err := f.Size()
	if err != nil {
		return err
	}
	if !inClear {
		size = max(size-dataStart, 0)
	}
	next, err := copyFile(dir, name+rewriteSuffix, f, from, to, size, true)
	if err != nil {
		return err
	}
	return errors.Join(next.Close(), dir.Rename(name+rewriteSuffix, name))
}
