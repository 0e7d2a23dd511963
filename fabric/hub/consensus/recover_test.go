package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/storage/disk"
)

// noRotation is a metadata store that fails to record a rotation, as a killed process would.
type noRotation struct{ metadb.BoltMetaDB }

func (m *noRotation) CommitState(s types.PersistentState) error {
	if len(s.Segments) > 1 {
		return errors.New("killed")
	}
	return m.BoltMetaDB.CommitState(s)
}

func testEntry(i uint64, size int) *raft.Log {
	return &raft.Log{Index: i, Term: 1, Data: bytes.Repeat([]byte{byte(i)}, size)}
}

// sealWithoutRotation fills the first segment of a new log in dir and returns its last index.
func sealWithoutRotation(t *testing.T, dir string, size int, dropBefore uint64) (last uint64) {
	w, err := wal.Open(dir, wal.WithSegmentSize(4096), wal.WithMetaStore(&noRotation{}), wal.WithLogger(newLogger(quiet)))
	if err != nil {
		t.Fatal(err)
	}
	defer w.Close()
	for {
		if err := w.StoreLog(testEntry(last+1, size)); errors.Is(err, wal.ErrSealed) {
			return last
		} else if err != nil {
			t.Fatal(err)
		}
		if last++; last == dropBefore {
			if err := w.DeleteRange(1, dropBefore-1); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestLogSealedWithoutRotationIsRecovered(t *testing.T) {
	for _, c := range []struct {
		name  string
		size  int
		first uint64
		torn  int // bytes missing from the end of the last write
	}{
		{"complete", 300, 1, 0}, {"head truncated", 300, 4, 0}, {"no commit", 300, 1, 8},
		{"half an index", 300, 1, 24}, {"only entry torn", 5000, 1, 8},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := t.TempDir()
			last := sealWithoutRotation(t, dir, c.size, c.first)
			if c.torn > 0 {
				path := filepath.Join(dir, fmt.Sprintf("%020d-%016x.wal", 1, 0))
				p, err := os.ReadFile(path)
				if err != nil {
					t.Fatal(err)
				}
				end := (len(bytes.TrimRight(p, "\x00")) + 7) &^ 7
				clear(p[end-c.torn:])
				if err := os.WriteFile(path, p, 0o600); err != nil {
					t.Fatal(err)
				}
				last--
			}
			for range 2 {
				if err := finishRotation(dir); err != nil {
					t.Fatal(err)
				}
				w, err := wal.Open(dir, wal.WithSegmentSize(4096))
				if err != nil {
					t.Fatal(err)
				}
				if got, _ := w.LastIndex(); got != last {
					t.Fatalf("last index %d, want %d", got, last)
				}
				last++
				if err := w.StoreLog(testEntry(last, c.size)); err != nil {
					t.Fatal(err)
				}
				for i := c.first; i <= last; i++ {
					var e raft.Log
					if err := w.GetLog(i, &e); err != nil || !bytes.Equal(e.Data, testEntry(i, c.size).Data) {
						t.Errorf("entry %d: %d bytes, %v", i, len(e.Data), err)
					}
				}
				w.Close()
			}
		})
	}
}

// A file with a bad name stands in for a full disk: both make raft-wal fail after it has locked its metadata.
func TestALogThatFailsToOpenIsNotLeftLocked(t *testing.T) {
	path := t.TempDir()
	dir, err := disk.OS(path)
	if err = errors.Join(err, os.WriteFile(filepath.Join(path, "bad.wal"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	if _, err := New(Config{Group: "g"}, nil, Deps{Disk: dir, Slog: quiet}); !errors.Is(err, types.ErrCorrupt) {
		t.Fatalf("got %v", err)
	}
	f, err := os.Open(filepath.Join(path, metadb.FileName))
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if err := unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		t.Errorf("the metadata is still locked: %v", err)
	}
}
