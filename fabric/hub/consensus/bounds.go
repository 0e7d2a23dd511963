package consensus

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/hashicorp/raft"
)

// hashicorp/raft limits its log and its messages by counting entries, and an entry may have anything
// from a few bytes to megabytes. This file adds limits in bytes.

// sizeCheckEvery is how often the size of the log is compared with Config.MaxLog.
const sizeCheckEvery = time.Second

// segmentFile is one file of the log.
type segmentFile struct {
	first uint64 // index of its first entry
	size  int64
}

// listSegments returns the files of the log in dir, oldest first.
func listSegments(dir string) ([]segmentFile, error) {
	entries, err := os.ReadDir(dir) // sorted by name, which begins with the zero-padded index
	if err != nil {
		return nil, err
	}
	var files []segmentFile
	for _, e := range entries {
		var first, id uint64
		if _, err := fmt.Sscanf(e.Name(), "%020d-%016x.wal", &first, &id); err != nil {
			continue
		}
		if info, err := e.Info(); err == nil { // else it has just been deleted
			files = append(files, segmentFile{first, info.Size()})
		}
	}
	return files, nil
}

// firstToKeep reports whether files exceed limit, and returns the index from which they fit into half
// of it. The newest file is always kept.
func firstToKeep(files []segmentFile, limit int64) (first uint64, over bool) {
	var total int64
	for _, f := range slices.Backward(files) {
		if total += f.size; first == 0 || total <= limit/2 {
			first = f.first
		}
	}
	return first, total > limit
}

// fewSegments takes the place of Config.MaxLog on a disk that is low on space.
const fewSegments = 4

// boundLog keeps the log within its limit until the Log is closed.
func (l *Log) boundLog(deps Deps) {
	tick := time.NewTicker(sizeCheckEvery)
	defer tick.Stop()
	failing := false
	for {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		limit := l.cfg.MaxLog
		if deps.LowOnSpace != nil && deps.LowOnSpace() {
			limit = min(limit, fewSegments*int64(l.cfg.Segment))
		}
		err := l.truncateIfLarge(deps.Disk.Path(), limit)
		if err != nil && !failing && !errors.Is(err, raft.ErrRaftShutdown) {
			deps.Slog.Warn("truncating the Raft log failed; will retry", "group", l.cfg.Group, "err", err)
		}
		failing = err != nil
	}
}

// truncateIfLarge takes a snapshot that leaves half of limit, if the log has outgrown it.
func (l *Log) truncateIfLarge(dir string, limit int64) error {
	files, err := listSegments(dir)
	if err != nil {
		return err
	}
	first, over := firstToKeep(files, limit)
	held := len(files) > 1 && l.catchUps.oldestNeeded() < files[1].first // so a snapshot would free no file
	if !over || held {
		return nil
	}
	usual := l.raft.ReloadableConfig()
	short := usual
	short.TrailingLogs = min(usual.TrailingLogs, max(l.raft.LastIndex(), first)+1-first)
	if err := l.raft.ReloadConfig(short); err != nil {
		return err
	}
	return errors.Join(l.Snapshot(), l.raft.ReloadConfig(usual))
}

// entriesWithin returns the longest prefix of entries that has at most limit bytes, and at least one entry.
func entriesWithin(entries []*raft.Log, limit int) []*raft.Log {
	for i, e := range entries {
		if limit -= len(e.Data); limit < 0 && i > 0 {
			return entries[:i]
		}
	}
	return entries
}
