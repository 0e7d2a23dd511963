package vfs

import (
	"context"
	"encoding/binary"
	"hash/maphash"
	"sync"
	"time"

	"github.com/buildbarn/go-xdr/pkg/protocols/nfsv3"

	"github.com/spokefs/spokefs/fabric"
)

// FileKey identifies a file that is open for one caller, for reading or for writing.
type FileKey struct {
	portal string
	ino    fabric.Ino
	who    uint64        // a hash of the credentials, under a seed of this process
	origin fabric.Origin // for reading, and under an access audit, each client opens for itself
	mode   fabric.OpenMode
	hold   time.Duration // the minimum time for which it stays open after a call
}

// OpenFile is a fabric.File in use or kept for the next call.
type OpenFile struct {
	Key   FileKey
	File  fabric.File
	Via   fabric.Portal // of an adopted file
	ready chan struct{} // closed when file or err is set
	err   error

	refs int       // calls that use it; guarded by Files.mu
	kept bool      // it is in the set; guarded by Files.mu
	last time.Time // of the last call's end; guarded by Files.mu
}

// await returns the result of opening the file.
func (o *OpenFile) await(ctx context.Context) error {
	select {
	case <-o.ready: // without asking for ctx.Done, which a rpc.CallContext takes for a wait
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

// Files keeps files open between calls, so that a stream of WRITEs is one open file. When it is full
// and all files are in use, a file is opened for one call only.
type Files struct {
	limit int
	idle  time.Duration
	seed  maphash.Seed

	mu  sync.Mutex // guards set, and fields of its members
	set map[FileKey]*OpenFile
}

// NewFiles returns a set that keeps up to limit files, each until it has been idle for that long.
func NewFiles(limit int, idle time.Duration) *Files {
	return &Files{limit: limit, idle: idle, seed: maphash.MakeSeed(), set: map[FileKey]*OpenFile{}}
}

// Key identifies a file that a caller opens in a mode.
func (f *Files) Key(portal string, ino fabric.Ino, who *fabric.Cred, mode fabric.OpenMode) FileKey {
	buf := make([]byte, 0, 8+4*fabric.MaxGroups)
	buf = binary.BigEndian.AppendUint32(buf, who.UID)
	buf = binary.BigEndian.AppendUint32(buf, who.GID)
	for _, g := range who.Groups {
		buf = binary.BigEndian.AppendUint32(buf, g)
	}
	key := FileKey{portal: portal, ino: ino, who: maphash.Bytes(f.seed, buf), mode: mode}
	if who.Origin != nil {
		key.origin = *who.Origin
	}
	return key
}

// get returns the open file of a key, opening it by open if needed. The caller calls Put.
func (f *Files) get(ctx context.Context, key FileKey, open func() (fabric.File, error)) (o *OpenFile, fresh bool, err error) {
	f.mu.Lock()
	if o := f.set[key]; o != nil {
		o.refs++
		f.mu.Unlock()
		if err = o.await(ctx); err == nil {
			return o, false, nil
		}
		f.Put(o)
		if ctx.Err() == nil && StatusFor(err) == nfsv3.NFS3ERR_JUKEBOX { // the other call may have lost its connection
			return f.get(ctx, key, open)
		}
		return nil, false, err
	}
	o = &OpenFile{Key: key, ready: make(chan struct{}), refs: 1}
	var out *OpenFile
	if len(f.set) >= f.limit {
		out = f.evictLocked()
	}
	if len(f.set) < f.limit {
		f.set[key], o.kept = o, true
	}
	f.mu.Unlock()
	if out != nil {
		out.File.Close(context.WithoutCancel(ctx))
	}
	o.File, err = open()
	f.mu.Lock() // a call that gives up reads the error in Put
	o.err = err
	f.mu.Unlock()
	close(o.ready)
	if o.err != nil {
		f.Put(o)
		return nil, false, o.err
	}
	return o, true, nil
}

// evictSample is how many idle files an eviction compares. Looking at all took a tenth of a small file's READ.
const evictSample = 16

// evictLocked removes a file that has been idle for long from the set. It returns nil if all are in use.
func (f *Files) evictLocked() (out *OpenFile) {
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
		delete(f.set, out.Key)
		out.kept = false
	}
	return out
}

// Adopt counts the uses of a file that stays outside the set. The last Put closes it.
func (f *Files) Adopt(key FileKey, via fabric.Portal, file fabric.File) *OpenFile {
	return &OpenFile{Key: key, Via: via, File: file, refs: 1}
}

// Retain adds a use to a file that is in use.
func (f *Files) Retain(o *OpenFile) *OpenFile {
	f.mu.Lock()
	defer f.mu.Unlock()
	o.refs++
	return o
}

// Put releases a file that get, Adopt or Retain returned.
func (f *Files) Put(o *OpenFile) {
	f.mu.Lock()
	o.refs--
	o.last = time.Now()
	if o.kept && o.err != nil {
		delete(f.set, o.Key)
		o.kept = false
	}
	dead := o.refs == 0 && !o.kept && o.err == nil
	f.mu.Unlock()
	if dead {
		o.File.Close(context.Background())
	}
}

// Run closes idle files until ctx ends.
func (f *Files) Run(ctx context.Context) {
	t := time.NewTicker(max(f.idle/3, time.Millisecond))
	defer t.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case now := <-t.C:
			f.sweep(func(o *OpenFile) bool { return now.Sub(o.last) >= max(f.idle, o.Key.hold) })
		}
	}
}

// sweep closes the unused files that are due. Closing can block, so no lock is held meanwhile.
func (f *Files) sweep(due func(*OpenFile) bool) {
	var out []*OpenFile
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
		o.File.Close(context.Background())
	}
}

// CloseAll closes all unused files.
func (f *Files) CloseAll() {
	f.sweep(func(*OpenFile) bool { return true })
}
