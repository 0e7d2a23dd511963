package nfs

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// fileKey identifies a file that is open for one caller, for reading or for writing.
type fileKey struct {
	portal string
	ino    fabric.Ino
	who    uint64        // a hash of the credentials, under a seed of this process
	origin fabric.Origin // under an access audit, each client opens for itself
	mode   fabric.OpenMode
	hold   time.Duration // the minimum time for which it stays open after a call
}

// openFile is a fabric.File in use or kept for the next call.
type openFile struct {
	key   fileKey
	file  fabric.File
	via   fabric.Portal // of an adopted file
	ready chan struct{} // closed when file or err is set
	err   error

	refs int       // calls that use it; guarded by files.mu
	kept bool      // it is in the set; guarded by files.mu
	last time.Time // of the last call's end; guarded by files.mu
}

// await returns the result of opening the file.
func (o *openFile) await(ctx context.Context) error {
	select {
	case <-o.ready: // without asking for ctx.Done, which a callContext takes for a wait
		return o.err
	default:
	}
	select {
	case <-o.ready:
		return o.err
	case <-ctx.Done():
		return fabric.Unavailable
	}
}

// files keeps files open between calls, so that a stream of WRITEs is one open file. When it is full
// and all files are in use, a file is opened for one call only.
type files struct {
	limit int
	idle  time.Duration
	seed  maphash.Seed

	mu  sync.Mutex // guards set, and fields of its members
	set map[fileKey]*openFile
}

func newFiles(limit int, idle time.Duration) *files {
	return &files{limit: limit, idle: idle, seed: maphash.MakeSeed(), set: map[fileKey]*openFile{}}
}

func (f *files) key(portal string, ino fabric.Ino, who *fabric.Cred, mode fabric.OpenMode) fileKey {
	buf := make([]byte, 0, 8+4*fabric.MaxGroups)
	buf = binary.BigEndian.AppendUint32(buf, who.UID)
	buf = binary.BigEndian.AppendUint32(buf, who.GID)
	for _, g := range who.Groups {
		buf = binary.BigEndian.AppendUint32(buf, g)
	}
	key := fileKey{portal: portal, ino: ino, who: maphash.Bytes(f.seed, buf), mode: mode}
	if who.Origin != nil {
		key.origin = *who.Origin
	}
	return key
}

// get returns the open file of a key, opening it by open if needed. The caller calls put.
func (f *files) get(ctx context.Context, key fileKey, open func() (fabric.File, error)) (o *openFile, fresh bool, err error) {
	f.mu.Lock()
	if o := f.set[key]; o != nil {
		o.refs++
		f.mu.Unlock()
		if err := o.await(ctx); err != nil {
			f.put(o)
			return nil, false, err
		}
		return o, false, nil
	}
	o = &openFile{key: key, ready: make(chan struct{}), refs: 1}
	var out *openFile
	if len(f.set) >= f.limit {
		out = f.evictLocked()
	}
	if len(f.set) < f.limit {
		f.set[key], o.kept = o, true
	}
	f.mu.Unlock()
	if out != nil {
		out.file.Close(context.WithoutCancel(ctx))
	}
	o.file, o.err = open()
	close(o.ready)
	if o.err != nil {
		f.put(o)
		return nil, false, o.err
	}
	return o, true, nil
}

// evictSample is how many idle files an eviction compares. Looking at all took a tenth of a small file's READ.
const evictSample = 16

// evictLocked removes a file that has been idle for long from the set. It returns nil if all are in use.
func (f *files) evictLocked() (out *openFile) {
	seen := 0
	for _, o := range f.set {
		if o.refs > 0 {
			continue
		}
		if out == nil || o.last.Before(out.last) {
			out = o
		}
		if seen++; seen == evictSample {
			break
		}
	}
	if out != nil {
		delete(f.set, out.key)
		out.kept = false
	}
	return out
}

// adopt counts the uses of a file that stays outside the set. The last put closes it.
func (f *files) adopt(key fileKey, via fabric.Portal, file fabric.File) *openFile {
	return &openFile{key: key, via: via, file: file, refs: 1}
}

// retain adds a use to a file that is in use.
func (f *files) retain(o *openFile) *openFile {
	f.mu.Lock()
	defer f.mu.Unlock()
	o.refs++
	return o
}

// put releases a file that get, adopt or retain returned.
func (f *files) put(o *openFile) {
	f.mu.Lock()
	o.refs--
	o.last = time.Now()
	if o.kept && o.err != nil {
		delete(f.set, o.key)
		o.kept = false
	}
	dead := o.refs == 0 && !o.kept && o.err == nil
	f.mu.Unlock()
	if dead {
		o.file.Close(context.Background())
	}
}

// run closes idle files until ctx ends.
func (f *files) run(ctx context.Context) {
	t := time.NewTicker(max(f.idle/3, time.Millisecond))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-t.C:
			f.sweep(func(o *openFile) bool { return now.Sub(o.last) >= max(f.idle, o.key.hold) })
		}
	}
}

// sweep closes the unused files that are due. Closing can block, so no lock is held meanwhile.
func (f *files) sweep(due func(*openFile) bool) {
	var out []*openFile
	f.mu.Lock()
	for key, o := range f.set {
		if o.refs == 0 && due(o) {
			o.kept = false
			delete(f.set, key)
			out = append(out, o)
		}
	}
	f.mu.Unlock()
	for _, o := range out {
		// If data is lost, the client learns it from the verifier of its COMMIT.
		o.file.Close(context.Background())
	}
}

// closeAll closes all unused files.
func (f *files) closeAll() {
	f.sweep(func(*openFile) bool { return true })
}
