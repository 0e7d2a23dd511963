package state

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"math"
	"strconv"
	"strings"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/spokefs/spokefs/storage/disk"
)

// A machine's directory holds its database and its checkpoints, each in a subdirectory. Restore turns a checkpoint into
// the next generation of the database ("live", "live-1" and so on), and the newest generation is the one in use.
const live = "live"

// store is the database of one generation.
type store struct {
	db         *pebble.DB
	generation int
	views      sync.WaitGroup // open views of it
	now        *shared        // since the last commit
	hot        hot
}

func folderOf(generation int) string {
	if generation == 0 {
		return live
	}
	return live + "-" + strconv.Itoa(generation)
}

// generationOf parses the name of a database directory. ok is false for a checkpoint.
func generationOf(name string) (g int, ok bool) {
	if name == live {
		return 0, true
	}
	rest, ok := strings.CutPrefix(name, live+"-")
	g, err := strconv.Atoi(rest)
	return g, ok && err == nil && g > 0
}

// partial is the suffix of a checkpoint that is still being written.
const partial = ".part"

// tidy removes the leftovers of a crash and returns the newest generation.
func (m *Machine) tidy() (newest int, err error) {
	all, err := m.dir.List()
	if err != nil {
		return 0, err
	}
	for _, e := range all {
		if g, ok := generationOf(e.Name); ok {
			newest = max(newest, g)
		}
	}
	for _, e := range all {
		if g, ok := generationOf(e.Name); ok && g < newest || strings.HasSuffix(e.Name, partial) {
			err = errors.Join(err, m.dir.RemoveAll(e.Name))
		}
	}
	return newest, err
}

// Checkpoint makes the applied state durable and saves a copy of it under name.
func (m *Machine) Checkpoint(name string) error {
	if err := m.Forget(name); err != nil {
		return err
	}
	m.writing.Lock()
	m.commitRecent()
	db := m.store.db
	m.writing.Unlock()
	if err := db.Flush(); err != nil {
		return fmt.Errorf("state: flush: %w", err)
	}
	vfs, path := m.dir.VFS()
	if err := db.Checkpoint(vfs.PathJoin(path, name)); err != nil {
		return fmt.Errorf("state: checkpoint: %w", err)
	}
	return m.dir.Sync()
}

// Compact rewrites the database's files, so that they keep no value that was replaced or deleted. It is for small states.
func (m *Machine) Compact() error {
	m.writing.Lock()
	m.commitRecent()
	db := m.store.db
	_, done := m.View() // so that no Restore closes the database; an earlier view would keep the old values
	defer done()
	m.writing.Unlock()
	if err := db.Compact(context.Background(), []byte{0}, bytes.Repeat([]byte{0xff}, 8), false); err != nil {
		return fmt.Errorf("state: compact: %w", err)
	}
	return nil
}

// Database returns a comparable value that identifies the database in use. It changes with Restore.
func (m *Machine) Database() any {
	m.mu.RLock()
	defer m.mu.RUnlock()
	return database{m, m.store.generation}
}

type database struct {
	machine    *Machine
	generation int
}

// Checkpoints lists the existing checkpoints.
func (m *Machine) Checkpoints() ([]string, error) {
	all, err := m.dir.List()
	if err != nil {
		return nil, fmt.Errorf("state: %w", err)
	}
	m.mu.RLock()
	defer m.mu.RUnlock()
	var names []string
	for _, e := range all {
		if _, ours := generationOf(e.Name); !ours && !strings.HasSuffix(e.Name, partial) && !m.forgotten[e.Name] {
			names = append(names, e.Name)
		}
	}
	return names, nil
}

// Restore replaces the state with a checkpoint, which is kept. Open views keep showing the old state.
func (m *Machine) Restore(name string) error {
	if _, err := m.dir.Stat(name); err != nil {
		return fmt.Errorf("state: restore: %w", err)
	}
	next := m.store.generation + 1
	if err := m.dir.Rename(name, folderOf(next)); err != nil {
		return fmt.Errorf("state: restore: %w", err)
	}
	if err := m.dir.Sync(); err != nil {
		return fmt.Errorf("state: restore: %w", err)
	}
	s, applied, err := m.open(next)
	if err != nil {
		return err
	}
	m.writing.Lock()
	m.mu.Lock()
	old := m.store
	old.now.release()
	m.store, m.applied = s, applied
	m.mu.Unlock()
	m.writing.Unlock()
	old.views.Wait()
	if err := errors.Join(old.db.Close(), m.dir.RemoveAll(folderOf(old.generation))); err != nil {
		return fmt.Errorf("state: restore: %w", err)
	}
	return m.Checkpoint(name)
}

// Forget removes a checkpoint, if it exists. One that is being exported is removed afterwards.
func (m *Machine) Forget(name string) error {
	m.mu.Lock()
	busy := m.reading[name] > 0
	if busy {
		m.forgotten[name] = true
	}
	m.mu.Unlock()
	if _, err := m.dir.Stat(name); busy || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return m.dir.RemoveAll(name)
}

// The stream of Export, docs/internals/formats/checkpoint.md.
const (
	exportMagic = "SPKC"
	exportHead  = 8
	fileHead    = 2 + 8
	maxFileName = 255
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Export returns a checkpoint as a stream of size bytes, for another node.
func (m *Machine) Export(name string) (io.ReadCloser, int64, error) {
	if _, err := m.dir.Stat(name); err != nil {
		return nil, 0, fmt.Errorf("state: export: %w", err)
	}
	dir, err := m.dir.Dir(name)
	if err != nil {
		return nil, 0, fmt.Errorf("state: export: %w", err)
	}
	files, err := dir.List()
	if err != nil {
		return nil, 0, fmt.Errorf("state: export: %w", err)
	}
	if len(files) > math.MaxUint16 {
		return nil, 0, fmt.Errorf("state: export: the checkpoint has %d files, and the limit is %d", len(files), math.MaxUint16)
	}
	size := int64(exportHead)
	for _, f := range files {
		size += fileHead + int64(len(f.Name)) + f.Size + 4
	}
	m.mu.Lock()
	m.reading[name]++
	m.mu.Unlock()
	r, w := io.Pipe()
	go func() {
		w.CloseWithError(export(w, dir, files))
		m.exported(name)
	}()
	return r, size, nil
}

// exported ends one export of a checkpoint, and removes the checkpoint if Forget is waiting for that.
func (m *Machine) exported(name string) {
	m.mu.Lock()
	m.reading[name]--
	last := m.reading[name] == 0
	forgotten := last && m.forgotten[name]
	if last {
		delete(m.reading, name)
		delete(m.forgotten, name)
	}
	m.mu.Unlock()
	if forgotten {
		_ = m.Forget(name) // if this fails, the next start removes it
	}
}

func export(out io.Writer, dir disk.Dir, files []disk.Info) error {
	w := bufio.NewWriterSize(out, 256<<10)
	head := append([]byte(exportMagic), 1, 0)
	w.Write(binary.LittleEndian.AppendUint16(head, uint16(len(files))))
	for _, info := range files {
		if !info.Plain || len(info.Name) > maxFileName {
			return fmt.Errorf("state: %s is not a checkpoint file", info.Name)
		}
		head := binary.LittleEndian.AppendUint16(nil, uint16(len(info.Name)))
		w.Write(append(binary.LittleEndian.AppendUint64(head, uint64(info.Size)), info.Name...))
		f, err := dir.Open(info.Name, disk.ReadOnly)
		if err != nil {
			return err
		}
		sum := crc32.New(castagnoli)
		n, err := io.Copy(io.MultiWriter(w, sum), io.NewSectionReader(f, 0, info.Size))
		if err = errors.Join(err, f.Close()); err != nil {
			return err
		}
		if n != info.Size {
			return fmt.Errorf("state: %s has %d bytes of %d", info.Name, n, info.Size)
		}
		w.Write(binary.LittleEndian.AppendUint32(nil, sum.Sum32()))
	}
	return w.Flush() // also returns an earlier write error
}

// Import durably creates a checkpoint from another node's Export. If it fails, it leaves nothing behind.
func (m *Machine) Import(name string, r io.Reader) error {
	part := name + partial
	if err := m.dir.RemoveAll(part); err != nil {
		return fmt.Errorf("state: import: %w", err)
	}
	dir, err := m.dir.Dir(part)
	if err == nil {
		err = imported(dir, r)
	}
	if err == nil {
		err = m.Forget(name)
	}
	if err == nil {
		err = errors.Join(m.dir.Rename(part, name), m.dir.Sync())
	}
	if err != nil {
		return fmt.Errorf("state: import: %w", errors.Join(err, m.dir.RemoveAll(part)))
	}
	return nil
}

var errForeign = errors.New("not a checkpoint of a known version")

func imported(dir disk.Dir, r io.Reader) error {
	var head [exportHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	if string(head[:4]) != exportMagic || head[4] != 1 || head[5] != 0 {
		return errForeign
	}
	for range binary.LittleEndian.Uint16(head[6:]) {
		if err := importFile(dir, r); err != nil {
			return err
		}
	}
	if n, err := r.Read(head[:1]); n != 0 || err != io.EOF {
		return errors.Join(errForeign, err)
	}
	return dir.Sync()
}

func importFile(dir disk.Dir, r io.Reader) error {
	var head [fileHead]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return err
	}
	name := make([]byte, binary.LittleEndian.Uint16(head[:]))
	if len(name) > maxFileName {
		return errForeign
	}
	if _, err := io.ReadFull(r, name); err != nil {
		return err
	}
	f, err := dir.Open(string(name), disk.CreateNew) // Open refuses anything but a plain file name
	if err != nil {
		return err
	}
	size := int64(binary.LittleEndian.Uint64(head[2:]))
	sum := crc32.New(castagnoli)
	_, err = io.CopyN(io.MultiWriter(io.NewOffsetWriter(f, 0), sum), r, size)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	var want [4]byte
	if _, err := io.ReadFull(r, want[:]); err != nil {
		return err
	}
	if binary.LittleEndian.Uint32(want[:]) != sum.Sum32() {
		return fmt.Errorf("%s came damaged", name)
	}
	return nil
}
