package audit

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"

	"github.com/spokefs/spokefs/storage/disk"
)

// mirrorPaths are where a hub node offers its segments to the others. Each is the only one that some releases know.
var mirrorPaths = []string{"/fabric/access/audit", "/internal/audit"}

// IsMirrorPath reports whether a request for this path is one for Log.ServeHTTP.
func IsMirrorPath(path string) bool { return slices.Contains(mirrorPaths, path) }

var errUnknownPath = errors.New("copy the audit log: the node does not offer it")

// maxMirrorReply bounds a list of segments or a part of one, in bytes.
const maxMirrorReply = 4 << 20

// ServeHTTP lists the segments or, given a name and an offset, sends the rest of one.
func (l *Log) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	dir, all, err := l.segments()
	name := r.URL.Query().Get("name")
	var text []byte
	switch {
	case err != nil:
	case name == "":
		text, err = json.Marshal(all)
	case slices.ContainsFunc(all, func(s segment) bool { return s.Name == name }):
		text, err = disk.ReadFile(dir, name)
		offset, _ := strconv.ParseUint(r.URL.Query().Get("offset"), 10, 64)
		text = text[min(offset, uint64(len(text))):]
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	w.Write(text)
}

// fetch asks a peer at the first of mirrorPaths that it knows.
func fetch(ctx context.Context, peer http.RoundTripper, query string) ([]byte, error) {
	for _, path := range mirrorPaths {
		if text, err := get(ctx, peer, path+query); !errors.Is(err, errUnknownPath) {
			return text, err
		}
	}
	return nil, errUnknownPath
}

func get(ctx context.Context, peer http.RoundTripper, target string) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://node"+target, nil)
	if err != nil {
		return nil, err
	}
	resp, err := peer.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	if resp.StatusCode == http.StatusNotFound {
		return nil, errUnknownPath
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("copy the audit log: %s", resp.Status)
	}
	return io.ReadAll(io.LimitReader(resp.Body, maxMirrorReply))
}

// Mirror copies what another hub node has and this one lacks.
func (l *Log) Mirror(ctx context.Context, peer http.RoundTripper) error {
	text, err := fetch(ctx, peer, "")
	if err != nil {
		return err
	}
	var theirs []segment
	if err := json.Unmarshal(text, &theirs); err != nil {
		return err
	}
	_, ours, err := l.segments()
	if err != nil {
		return err
	}
	for _, have := range lacking(ours, theirs) {
		rest, err := fetch(ctx, peer, fmt.Sprintf("?name=%s&offset=%d", have.Name, have.Size))
		if err == nil {
			err = l.extend(have, rest)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// lacking returns the segments that are longer in theirs and would be retained, each with its size in ours.
func lacking(ours, theirs []segment) (out []segment) {
	have, longest := map[string]int64{}, map[string]segment{}
	for _, s := range ours {
		have[s.Name], longest[s.Name] = s.Size, s
	}
	for _, s := range theirs {
		if segmentName.MatchString(s.Name) && s.Size > have[s.Name] {
			longest[s.Name] = s
		}
	}
	kept, _ := retain(slices.SortedFunc(maps.Values(longest), newestFirst))
	for _, s := range kept {
		if s.Size > have[s.Name] {
			out = append(out, segment{s.Name, have[s.Name]})
		}
	}
	return out
}

// extend writes the bytes that follow a copy of have.Size bytes. Another call may have written them already.
func (l *Log) extend(have segment, rest []byte) error {
	l.mu.Lock()
	own := l.closed || l.isActiveLocked(have)
	l.mu.Unlock()
	if own || len(rest) == 0 {
		return nil
	}
	dir, err := l.data.Dir(DirName)
	if err != nil {
		return err
	}
	f, err := dir.Open(have.Name, disk.Create)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(rest, have.Size)
	if err = errors.Join(err, f.Sync(), f.Close()); err != nil || have.Size > 0 {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return errors.Join(dir.Sync(), l.pruneLocked(dir))
}
