package dirsource

import (
	"cmp"
	"context"
	"encoding/binary"
	"fmt"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/storage"
)

const (
	pageKeys = 4096
	// defaultWindow is half the number of names that a walk keeps of one directory. It reads a larger one several times.
	defaultWindow = 512 << 10
	// maxWalks is how many unfinished listings of a source are kept. Another one reads its directories again.
	maxWalks = 4
	// A network file system takes a round trip for each entry, so several batches of them are looked at together.
	batchKeys = 64
	batches   = 16
)

// walk yields the keys of a source in byte order.
type walk struct {
	after  string  // the last key that it has yielded
	levels []level // the directories that it is in, from the top down
}

type level struct {
	key      string
	names    []string // the next ones, sorted; those of directories end in '/'
	complete bool     // no others follow them
	begun    bool     // the walk has read from it
}

// resume returns a walk that continues after a key.
func (s *source) resume(after string) *walk {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, w := range slices.Backward(s.walks) {
		if w.after == after {
			s.walks = slices.DeleteFunc(s.walks, func(other *walk) bool { return other.after == after })
			return w
		}
	}
	w := &walk{after: after, levels: []level{{}}}
	for end := range len(after) {
		w.enter(after[:end+1])
	}
	return w
}

func (s *source) suspend(w *walk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.walks = append(s.walks, w); len(s.walks) > maxWalks {
		s.walks = slices.Delete(s.walks, 0, 1)
	}
}

// showsSnapshots reports whether a name is a directory in which a NAS, GPFS or ZFS shows its own snapshots.
func showsSnapshots(name string) bool {
	return name == fabric.SnapshotDir+"/" || name == ".snapshots/" || name == ".zfs/"
}

// maxPassedOver bounds the directories of snapshots that a source remembers.
const maxPassedOver = 1000

func (s *source) passOver(key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at, known := slices.BinarySearch(s.passedOver, key)
	if !known && len(s.passedOver) < maxPassedOver {
		s.passedOver = slices.Insert(s.passedOver, at, key)
	}
}

// PassedOver returns the keys of the directories of snapshots that listings have left out, sorted.
func (s *source) PassedOver() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.passedOver)
}

// enter goes into a key if it is a directory that can be imported.
func (w *walk) enter(key string) (entered bool) {
	if entered = isFolder(key) && len(key) <= namespace.MaxSourceKey; entered {
		w.levels = append(w.levels, level{key: key})
	}
	return entered
}

// unlistedETag is the ETag of a directory whose names the hub may not read. No import records it, so each run inspects the
// directory, and reports it as skipped.
const unlistedETag = "unlisted"

// nextKeys advances a walk by a page. unlisted has the directories among the keys that may not be read.
func (s *source) nextKeys(w *walk, progress func()) (keys []string, unlisted map[string]bool, _ error) {
	unlisted = map[string]bool{}
	for len(keys) < pageKeys && len(w.levels) > 0 {
		var err error
		switch l := &w.levels[len(w.levels)-1]; {
		case len(l.names) > 0:
			w.after, l.names = l.key+l.names[0], l.names[1:]
			keys = append(keys, w.after)
			if !w.enter(w.after) {
				continue
			}
			if err = s.fill(&w.levels[len(w.levels)-1], "", progress); denied(err) {
				unlisted[w.after], err = true, nil
			}
		case l.complete:
			*l = level{}
			w.levels = w.levels[:len(w.levels)-1]
		default:
			wasReadable := l.begun
			if err = s.fill(l, w.after[len(l.key):], progress); denied(err) && !wasReadable {
				err = nil // the walk has resumed in a directory that an earlier page has reported
			}
		}
		if err != nil && !absent(err) {
			return nil, nil, fmt.Errorf("list %q: %w", w.levels[len(w.levels)-1].key, err)
		}
	}
	return keys, unlisted, nil
}

// fill reads the window of a directory's names that follows after.
func (s *source) fill(l *level, after string, progress func()) error {
	l.names, l.complete, l.begun = nil, true, true
	var names []string
	limit := "" // once names has been cut, the first name that it lacks
	err := s.eachName(l.key, progress, func(name string) bool {
		if name > after && (limit == "" || name < limit) {
			names = append(names, name)
		}
		if len(names) == 2*s.window {
			slices.Sort(names)
			limit, names = names[s.window], names[:s.window]
		}
		return true
	})
	if err == nil {
		slices.Sort(names)
		l.names, l.complete = slices.Compact(names), limit == "" // a directory that is changing may show a name twice
	}
	return err
}

// eachName yields the names in a directory, in its own order, with a '/' after those of directories. It leaves out
// the directories of snapshots.
func (s *source) eachName(key string, progress func(), yield func(string) bool) error {
	dir, err := s.openFolder(key)
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	fd, err := openAt(dir, ".", toRead)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	buf := buffers.Get().(*[1 << 20]byte)
	defer buffers.Put(buf)
	for {
		n, err := uninterrupted(func() (int, error) { return unix.Getdents(fd, buf[:32<<10]) })
		if progress(); n <= 0 {
			return err
		}
		const lengthAt, typeAt, nameAt = 16, 18, 19 // in struct linux_dirent64
		for p := buf[:n]; len(p) > 0; p = p[binary.NativeEndian.Uint16(p[lengthAt:]):] {
			name := unix.ByteSliceToString(p[nameAt:])
			if name == "." || name == ".." {
				continue
			}
			isDir := p[typeAt] == unix.DT_DIR
			if p[typeAt] == unix.DT_UNKNOWN {
				st, err := statAt(dir, name, 0)
				if progress(); err != nil && !absent(err) && !denied(err) {
					return err
				}
				isDir = st.Mode&unix.S_IFMT == unix.S_IFDIR
			}
			if isDir {
				name += "/"
			}
			if showsSnapshots(name) {
				s.passOver(key + name)
			} else if !yield(name) {
				return nil
			}
		}
	}
}

// List implements storage.Source for the empty prefix. A key that it omits may still exist: see Inspect.
func (s *source) List(ctx context.Context, _, after string) (page []storage.SourceObject, more bool, err error) {
	w := s.resume(after)
	for len(page) == 0 && len(w.levels) > 0 {
		var keys []string
		var unlisted map[string]bool
		err := s.root.bounded(ctx, &s.overdue, func(progress func()) (err error) {
			if err = cmp.Or(s.checkApart(), s.checkNotEmpty("")); err == nil {
				keys, unlisted, err = s.nextKeys(w, progress)
			}
			return err
		})
		if err != nil {
			return nil, false, s.outage("", err)
		}
		found := make([]storage.SourceObject, len(keys))
		err = s.visit(ctx, keys, func(i int, e *entry) error {
			if !absent(e.err) {
				found[i] = e.SourceObject
			}
			if unlisted[e.Key] {
				found[i].ETag = unlistedETag
			}
			return nil
		})
		if err != nil {
			return nil, false, err
		}
		page = slices.DeleteFunc(found, func(o storage.SourceObject) bool { return o.Key == "" })
	}
	if more = len(w.levels) > 0; more {
		s.suspend(w)
	}
	return page, more, nil
}

// entry is a key as it is now.
type entry struct {
	storage.SourceObject
	err  error // absent or denied; only Key is set then
	dir  int
	name string
	stat unix.Statx_t
}

// visit looks at each key, and calls use with its index. Calls are concurrent, and may go on after an error.
func (s *source) visit(ctx context.Context, keys []string, use func(int, *entry) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(batches)
	for from := 0; from < len(keys); from += batchKeys {
		group.Go(func() error {
			return s.root.bounded(ctx, &s.overdue, func(progress func()) error {
				return s.visitBatch(keys[from:min(from+batchKeys, len(keys))], func(i int, e *entry) error {
					progress()
					return use(from+i, e)
				})
			})
		})
	}
	return s.outage("", group.Wait())
}

func (s *source) visitBatch(keys []string, use func(int, *entry) error) error {
	var e entry
	var dirErr error
	dir, open := -1, ""
	closeDir := func() {
		if dir >= 0 {
			unix.Close(dir)
		}
	}
	defer closeDir()
	for i, key := range keys {
		folder, name := split(key)
		if i == 0 || folder != open {
			closeDir()
			dir, dirErr = s.openFolder(folder)
			open = folder
		}
		e = entry{Key: key, err: dirErr, dir: dir, name: name}
		if e.err == nil {
			e.err = e.look()
		}
		err := e.err
		if err == nil || absent(err) || denied(err) {
			err = use(i, &e)
		}
		if err != nil {
			return fmt.Errorf("%q: %w", "./"+key, err)
		}
	}
	return nil
}

// look fills in an entry from its inode.
func (e *entry) look() (err error) {
	if e.stat, err = statAt(e.dir, e.name, 0); err != nil {
		return err
	}
	if isFolder(e.Key) != (e.kind() == unix.S_IFDIR) {
		return unix.ENOENT
	}
	mount := ""
	switch e.kind() {
	case unix.S_IFREG:
		e.Size = int64(e.stat.Size)
	case unix.S_IFDIR:
		if mount, err = e.mount(); err != nil {
			return err
		}
	}
	e.ETag, e.Modified = versionOf(&e.stat)+mount, timeOf(e.stat.Mtime)
	return nil
}

func (e *entry) kind() uint16 { return e.stat.Mode & unix.S_IFMT }
