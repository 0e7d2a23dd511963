package accesslog

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/storage"
)

// Store is the access audit of one namespace in the hub's bucket.
type Store struct {
	Bucket    storage.Bucket
	Prefix    string // of its keys
	Namespace string

	// Queries also need these:
	Unaudited   map[string]bool   // the namespace's portals that have no audit now
	UIDs        map[string]uint32 // by name; at least of the user who is asked for
	UserUnknown bool              // the hub has nobody of the name that is asked for
}

// object describes a stored batch. All of it is in the key, so that gaps can be found without reading.
type object struct {
	store *Store
	key   string
	header
	site, node string
}

const keyTime = "20060102/150405.000"

// KeyAt returns a string that sorts before the keys of the batches that begin at t or later, and after the others.
func (s *Store) KeyAt(t time.Time) string { return s.Prefix + t.UTC().Format(keyTime) }

func (s *Store) keyOf(h header, site, node string) string {
	span, end := h.Until.Sub(h.From.Truncate(time.Millisecond)).Milliseconds()+1, "more"
	if h.Last {
		end = "last"
	}
	return fmt.Sprintf("%s_%d_%016x_%d_%s_%s_%s", s.KeyAt(h.From), span, h.Run, h.Seq, end, site, node)
}

func (s *Store) parseKey(key string) (o object, ok bool) {
	fields := strings.SplitN(strings.TrimPrefix(key, s.Prefix), "_", 7)
	if len(fields) != 7 {
		return o, false
	}
	from, badFrom := time.Parse(keyTime, fields[0])
	span, badSpan := strconv.ParseUint(fields[1], 10, 32)
	run, badRun := strconv.ParseUint(fields[2], 16, 64)
	seq, badSeq := strconv.ParseUint(fields[3], 10, 64)
	h := header{Run: run, Seq: seq, From: from, Until: from.Add(time.Duration(span) * time.Millisecond), Last: fields[4] == "last"}
	return object{s, key, h, fields[5], fields[6]}, errors.Join(badFrom, badSpan, badRun, badSeq) == nil
}

// Finder returns the paths of those inodes that it can find.
type Finder func(inodes map[fabric.Ino]bool) map[fabric.Ino]string

// Put stores a batch of the given node, after filling in the paths that the node did not know. Repeating it is harmless.
func (s *Store) Put(ctx context.Context, site, node string, batch []byte, find Finder) error {
	h, lines, err := decodeBatch(batch)
	if err != nil {
		return err
	}
	if filled := fillPaths(lines, find); filled != nil && len(filled) < maxBatch-1024 {
		batch = encodeBatch(h, filled)
	}
	if err := s.Bucket.Put(ctx, s.keyOf(h, site, node), batch); err != nil && !errors.Is(err, storage.ErrExist) {
		return &fabric.Error{Op: "store the access audit", Code: fabric.Unavailable, Err: err}
	}
	return nil
}

// fillPaths replaces the inode numbers at which paths begin. It returns nil if there are none.
func fillPaths(lines []byte, find Finder) []byte {
	const sign = `":"#`
	if !bytes.Contains(lines, []byte(sign)) {
		return nil
	}
	rewrite := func(change func(string) string) (out []byte) {
		for line := range bytes.Lines(lines) {
			var e admin.AccessEntry
			if bytes.Contains(line, []byte(sign)) && json.Unmarshal(line, &e) == nil && len(out) < maxBatch {
				from, to := pathsOf(&e)
				setPaths(&e, change(from), change(to))
				if text, err := json.Marshal(&e); err == nil {
					line = append(text, '\n')
				}
			}
			out = append(out, line...)
		}
		return out
	}
	wanted := map[fabric.Ino]bool{}
	rewrite(func(p string) string {
		if ino, _, ok := splitInode(p); ok {
			wanted[ino] = true
		}
		return p
	})
	found := find(wanted)
	return rewrite(func(p string) string {
		if ino, rest, ok := splitInode(p); ok && found[ino] != "" {
			return path.Join(found[ino], rest)
		}
		return p
	})
}

// splitInode splits a path such as "#12/a/b".
func splitInode(p string) (ino fabric.Ino, rest string, ok bool) {
	first, rest, _ := strings.Cut(p, "/")
	number, ok := strings.CutPrefix(first, "#")
	n, err := strconv.ParseUint(number, 10, 64)
	return fabric.Ino(n), rest, ok && err == nil
}

// Expire deletes the batches that began before a time. One that the bucket refuses to delete stops no other.
func (s *Store) Expire(ctx context.Context, before time.Time) (refusal error) {
	for o, err := range s.Bucket.List(ctx, s.Prefix, "") {
		if err != nil || o.Key >= s.KeyAt(before) {
			return cmp.Or(err, refusal)
		}
		refusal = cmp.Or(refusal, s.Bucket.Delete(ctx, o.Key))
	}
	return refusal
}

// read returns the entries of a batch that match. The node is not trusted with its own name, nor with times outside the
// batch. A batch that is damaged gives a gap.
func (o *object) read(ctx context.Context, f *filter) (entries []admin.AccessEntry, err error) {
	var batch []byte
	size, err := o.store.Bucket.Size(ctx, o.key)
	if err == nil {
		batch = make([]byte, min(size, maxBatch))
		err = o.store.Bucket.Get(ctx, o.key, 0, batch)
	}
	if err != nil && !errors.Is(err, storage.ErrCorrupt) && !errors.Is(err, storage.ErrNotExist) {
		return nil, &fabric.Error{Op: "read the access audit", Code: fabric.Unavailable, Err: err}
	}
	_, lines, bad := decodeBatch(batch)
	damaged := err != nil || bad != nil
	for line := range bytes.Lines(lines) {
		var e admin.AccessEntry
		if json.Unmarshal(line, &e) != nil || e.Action != fabric.ActionGap && e.Time.Before(o.From) || e.Time.After(o.Until) {
			damaged = true
		} else if e.Namespace, e.Site, e.Node = o.store.Namespace, o.site, o.node; f.matches(&e, o.store) {
			entries = append(entries, e)
		}
	}
	if gap := o.gap(o.From, o.Until, "a batch in the bucket is damaged"); damaged && f.matches(&gap, o.store) {
		entries = append(entries, gap)
	}
	return entries, nil
}

func (o *object) gap(from, until time.Time, reason string) admin.AccessEntry {
	return admin.AccessEntry{Time: from, Until: until, Namespace: o.store.Namespace,
		Site: o.site, Node: o.node, Action: fabric.ActionGap, Reason: reason}
}
