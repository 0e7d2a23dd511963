package consensus

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/hashicorp/raft"
)

// snapshots is Raft's snapshot store. It keeps one line per snapshot, which names a checkpoint of the machine. A
// follower that is behind the log receives that line followed by the checkpoint's files, and its store separates them
// again. So a snapshot needs no copy, and Raft's own stream fills a new voter.
type snapshots struct {
	raft.SnapshotStore
	machine Machine
	dir     string // has a directory for each snapshot
	syncDir func(path string) error
}

// openSnapshots opens the store in a log's directory.
func openSnapshots(logDir string, m Machine, logger hclogger) (*snapshots, error) {
	base := filepath.Join(logDir, "snapshots")
	files, err := raft.NewFileSnapshotStoreWithLogger(base, 2, logger)
	if err != nil {
		return nil, err
	}
	// raft syncs neither of the directories that it creates.
	return &snapshots{files, m, filepath.Join(base, "snapshots"), syncDir}, errors.Join(syncDir(base), syncDir(logDir))
}

func syncDir(path string) error {
	dir, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

// maxHead bounds the line, in bytes.
const maxHead = 4 << 10

// readSnapshot reads the line, up to its end and no further.
func readSnapshot(r io.Reader) (s snapshot, line []byte, err error) {
	one := make([]byte, 1)
	for len(line) < maxHead {
		if _, err := io.ReadFull(r, one); err != nil {
			return s, nil, fmt.Errorf("consensus: snapshot: %w", err)
		}
		if line = append(line, one[0]); one[0] == '\n' {
			s, err = decodeSnapshot(line)
			return s, line, err
		}
	}
	return s, nil, errors.New("consensus: snapshot: the first line is too long")
}

func decodeSnapshot(line []byte) (s snapshot, err error) {
	if err := json.Unmarshal(line, &s); err != nil {
		return s, fmt.Errorf("consensus: snapshot: %w", err)
	}
	if s.Version != 1 || s.Checkpoint == "" {
		return s, fmt.Errorf("consensus: snapshot of version %d is not known", s.Version)
	}
	return s, nil
}

// head reads the stored line of a snapshot.
func (s *snapshots) head(id string) (*raft.SnapshotMeta, snapshot, []byte, error) {
	meta, r, err := s.SnapshotStore.Open(id)
	if err != nil {
		return nil, snapshot{}, nil, err
	}
	defer r.Close()
	snap, line, err := readSnapshot(r)
	return meta, snap, line, err
}

// Open implements raft.SnapshotStore: the line and the checkpoint's files.
func (s *snapshots) Open(id string) (*raft.SnapshotMeta, io.ReadCloser, error) {
	meta, snap, line, err := s.head(id)
	if err != nil {
		return nil, nil, err
	}
	files, size, err := s.machine.Export(snap.Checkpoint)
	if err != nil {
		return nil, nil, err
	}
	whole := *meta
	whole.Size = int64(len(line)) + size
	return &whole, struct {
		io.Reader
		io.Closer
	}{io.MultiReader(bytes.NewReader(line), files), files}, nil
}

// Create implements raft.SnapshotStore.
func (s *snapshots) Create(
	version raft.SnapshotVersion, index, term uint64, conf raft.Configuration, confIndex uint64, t raft.Transport,
) (raft.SnapshotSink, error) {
	inner, err := s.SnapshotStore.Create(version, index, term, conf, confIndex, t)
	if err != nil {
		return nil, err
	}
	return &sink{SnapshotSink: inner, store: s}, nil
}

// prune removes the checkpoints that no snapshot refers to.
func (s *snapshots) prune() error {
	all, err := s.List()
	if err != nil {
		return err
	}
	needed := map[string]bool{}
	for _, m := range all {
		_, snap, _, err := s.head(m.ID)
		if err != nil {
			return err
		}
		needed[snap.Checkpoint] = true
	}
	names, err := s.machine.Checkpoints()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !needed[name] && strings.HasPrefix(name, checkpointPrefix) { // other packages may keep checkpoints too
			err = errors.Join(err, s.machine.Forget(name))
		}
	}
	return err
}

// mend reconciles the machine and the snapshots after a crash during a restore. The machine must have what the log no
// longer has, and each snapshot must have its checkpoint.
func (s *snapshots) mend() error {
	all, err := s.List()
	if err != nil || len(all) == 0 {
		return err
	}
	_, newest, _, err := s.head(all[0].ID)
	if err != nil {
		return err
	}
	if s.machine.Applied() < newest.Applied {
		return s.machine.Restore(newest.Checkpoint)
	}
	names, err := s.machine.Checkpoints()
	if err != nil {
		return err
	}
	if slices.Contains(names, newest.Checkpoint) {
		return s.prune()
	}
	// The current state is at least as new, and a receiver skips the entries that it already has.
	return s.machine.Checkpoint(newest.Checkpoint)
}

// inherit starts a group from a state that was restored from a backup. Its log begins after a snapshot, because a new
// member could not rebuild that state from entries.
func (l *Log) inherit(snaps *snapshots, first raft.Configuration) error {
	state, err := l.fsm.Snapshot()
	if err != nil {
		return err
	}
	index := l.fsm.machine.Applied()
	sink, err := snaps.Create(raft.SnapshotVersionMax, index, 1, first, index, l.transport)
	if err != nil {
		return err
	}
	return state.Persist(sink)
}

// sink receives a snapshot: just the line if it is local, or the line and files from a leader.
type sink struct {
	raft.SnapshotSink
	store  *snapshots
	line   []byte
	snap   snapshot
	known  bool // the line is complete
	closed bool // raft closes its own snapshots twice

	files *io.PipeWriter // nil until the first byte after the line
	done  chan error     // of the import
}

// Write implements io.Writer.
func (k *sink) Write(p []byte) (int, error) {
	n := len(p)
	if !k.known {
		end := bytes.IndexByte(p, '\n') + 1
		if end == 0 {
			end = n
		}
		if k.line = append(k.line, p[:end]...); len(k.line) > maxHead {
			return 0, errors.New("consensus: snapshot: the first line is too long")
		}
		p = p[end:]
		if k.line[len(k.line)-1] != '\n' {
			return n, nil
		}
		var err error
		if k.snap, err = decodeSnapshot(k.line); err != nil {
			return 0, err
		}
		if _, err := k.SnapshotSink.Write(k.line); err != nil {
			return 0, err
		}
		k.known = true
	}
	if len(p) == 0 {
		return n, nil
	}
	if k.files == nil {
		r, w := io.Pipe()
		k.files, k.done = w, make(chan error, 1)
		go func() {
			err := k.store.machine.Import(k.snap.Checkpoint, r)
			r.CloseWithError(err) // fails any further writes
			k.done <- err
		}()
	}
	if _, err := k.files.Write(p); err != nil {
		return 0, err
	}
	return n, nil
}

// Close implements io.Closer. It makes the snapshot valid.
func (k *sink) Close() error {
	if k.closed {
		return nil
	}
	k.closed = true
	// raft renames the directory without syncing the names of its files, so a power loss could leave it empty after the log
	// was cut (https://github.com/hashicorp/raft/pull/745).
	if err := errors.Join(k.end(nil), k.store.syncDir(filepath.Join(k.store.dir, k.ID()+".tmp"))); err != nil {
		return errors.Join(err, k.SnapshotSink.Cancel())
	}
	if err := k.SnapshotSink.Close(); err != nil {
		return err
	}
	return k.store.prune()
}

// Cancel implements raft.SnapshotSink.
func (k *sink) Cancel() error {
	k.end(errors.New("canceled"))
	return k.SnapshotSink.Cancel()
}

// end ends an import that is in progress and waits for it.
func (k *sink) end(why error) error {
	if k.files == nil {
		return nil
	}
	k.files.CloseWithError(why)
	k.files = nil
	return <-k.done
}
