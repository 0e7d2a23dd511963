package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"time"

	walfs "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// finishRotation repairs a log whose process ended while its last segment was being sealed.
//
// raft-wal appends an index to a full segment and records the rotation in its metadata afterwards. If
// the process ends in between, it reopens the segment as the tail and refuses every append. It does
// the same if the write with the index was torn, so the index cannot be trusted. The committed entries
// are therefore copied to a new segment. The metadata commit at the end is the only step that changes
// the log, and raft-wal deletes the old file when it opens.
func finishRotation(dir string) (err error) {
	var meta metadb.BoltMetaDB
	defer func() { err = errors.Join(err, meta.Close()) }()
	state, err := meta.Load(dir)
	if err != nil || len(state.Segments) == 0 {
		return err
	}
	last := len(state.Segments) - 1
	tail := state.Segments[last]
	if !tail.SealTime.IsZero() {
		return nil
	}
	files := segment.NewFiler(dir, walfs.New())
	entries, sealed, err := readSealedTail(files, tail)
	if err != nil || !sealed {
		return err
	}

	newSegment := func(base uint64) types.SegmentInfo {
		state.NextSegmentID++
		return types.SegmentInfo{
			ID: state.NextSegmentID - 1, BaseIndex: base, MinIndex: base,
			SizeLimit: tail.SizeLimit, Codec: tail.Codec, CreateTime: time.Now(),
		}
	}
	state.Segments = state.Segments[:last]
	if len(entries) > 0 {
		full, err := writeSealed(files, newSegment(tail.MinIndex), entries)
		if err != nil {
			return fmt.Errorf("copy the last segment of the log: %w", err)
		}
		state.Segments = append(state.Segments, full)
	}
	// raft-wal creates the file of a tail that has none.
	state.Segments = append(state.Segments, newSegment(tail.MinIndex+uint64(len(entries))))
	return meta.CommitState(state)
}

// readSealedTail returns the committed entries of the tail segment if raft-wal takes it for sealed.
func readSealedTail(files *segment.Filer, tail types.SegmentInfo) (entries []types.LogEntry, sealed bool, err error) {
	w, err := files.RecoverTail(tail)
	if errors.Is(err, os.ErrNotExist) {
		return nil, false, nil
	}
	if err != nil {
		return nil, false, err
	}
	defer w.Close()
	if sealed, _, err = w.Sealed(); err != nil || !sealed {
		return nil, false, err
	}
	for i := tail.MinIndex; i <= w.LastIndex(); i++ {
		buf, err := w.GetLog(i)
		if err != nil {
			return nil, false, fmt.Errorf("read log entry %d: %w", i, err)
		}
		entries = append(entries, types.LogEntry{Index: i, Data: bytes.Clone(buf.Bs)})
		buf.Close()
	}
	return entries, true, nil
}

// writeSealed writes entries durably as a sealed segment and returns its metadata.
func writeSealed(files *segment.Filer, info types.SegmentInfo, entries []types.LogEntry) (types.SegmentInfo, error) {
	// An interrupted repair may have left this file behind.
	if err := files.Delete(info.BaseIndex, info.ID); err != nil && !errors.Is(err, os.ErrNotExist) {
		return info, err
	}
	w, err := files.Create(info)
	if err != nil {
		return info, err
	}
	defer w.Close()
	if err := w.Append(entries); err != nil {
		return info, err
	}
	info.IndexStart, err = w.ForceSeal()
	info.MaxIndex, info.SealTime = w.LastIndex(), time.Now()
	return info, err
}
