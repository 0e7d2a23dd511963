package s3

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/versity/versitygw/s3err"
	"github.com/versity/versitygw/s3response"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/s3/internal/policy"
)

// The versions of an object are the file as it is now, and what the snapshots that its bucket shows have at the same path.

// Version IDs.
const (
	liveVersion    = "null"
	deletedVersion = "deleted"   // the delete marker of a key that only snapshots have
	namedVersion   = "snapshot." // and the snapshot's name
	hexVersion     = "snapshot-" // and its name in hex, if that is not safe in a URL
)

func versionID(snapshot string) string {
	if percentEncode(snapshot) == snapshot {
		return namedVersion + snapshot
	}
	return hexVersion + hex.EncodeToString([]byte(snapshot))
}

// snapshotOf reverses versionID. It returns "" for any other ID.
func snapshotOf(id string) string {
	name, ok := strings.CutPrefix(id, namedVersion)
	if digits, isHex := strings.CutPrefix(id, hexVersion); isHex {
		p, err := hex.DecodeString(digits)
		name, ok = string(p), err == nil
	}
	if !ok || fabric.CheckName(name) != fabric.OK {
		return ""
	}
	return name
}

func isPast(version string) bool { return version != "" && version != liveVersion }

// pastID returns the version ID for an answer, which has none for the live version.
func pastID(version *string) *string {
	if isPast(str(version)) {
		return version
	}
	return nil
}

var errPastIsFixed = s3err.APIError{Code: "AccessDenied", HTTPStatusCode: http.StatusForbidden,
	Description: "This version is in a snapshot, and cannot be changed. It goes when the snapshot is removed."}

// authorizeObject is authorize for one version of an object. The view finds that version under the object's key.
func (s *store) authorizeObject(ctx context.Context, bucket string, action policy.Action, key, version string) (*view, error) {
	n := need{action: action, key: key, past: isPast(version)}
	if action == policy.GetAttributes {
		n.action = policy.GetObject
		n.narrower = []policy.Action{action}
	}
	if narrower, ok := versionActions[action]; ok && version != "" {
		n.narrower = append(n.narrower, narrower)
	}
	v, err := s.authorize(ctx, bucket, n)
	if err != nil || !isPast(version) {
		return v, err
	}
	v.snapshot = snapshotOf(version)
	switch shown, err := v.shownSnapshots(ctx); {
	case err != nil:
		return nil, err
	case version == deletedVersion:
		return nil, s3err.GetAPIError(s3err.ErrMethodNotAllowed)
	case v.snapshot == "" || !shown.includes(v.snapshot):
		return nil, s3err.GetNoSuchVersionErr(key, version)
	case action.Writes():
		return nil, errPastIsFixed
	}
	return v, nil
}

// findPast looks a key up in the view's snapshot, starting at the highest directory that the snapshot covers.
func (v *view) findPast(ctx context.Context, p path, key string) (fabric.Attr, error) {
	for i := range p.segments {
		top := slices.Concat(p.segments[:i], []string{fabric.SnapshotDir, v.snapshot})
		_, err := v.FS.Walk(ctx, v.Root(), top)
		if errors.Is(err, fabric.NotExist) || errors.Is(err, fabric.NotDir) {
			continue
		}
		if a, _, err := v.find(ctx, path{append(top, p.segments[i:]...), p.dir}); !isNoSuchKey(err) {
			return a, err
		}
		break
	}
	return fabric.Attr{}, s3err.GetNoSuchVersionErr(key, versionID(v.snapshot))
}

// snapshot is the highest directory of a bucket that a snapshot covers.
type snapshot struct {
	fabric.Entry
	base string // what its keys start with
}

// snapshots returns those of the directories on the way to a prefix, newest first.
func (v *view) snapshots(ctx context.Context, prefix string) ([]snapshot, error) {
	shown, err := v.shownSnapshots(ctx)
	if err != nil || shown == showNone {
		return nil, err
	}
	byName := map[string]snapshot{}
	dir, base := v.Root(), ""
	for name := range strings.SplitSeq(prefix, "/") {
		names, err := v.Lookup(ctx, dir, fabric.SnapshotDir)
		if err == nil {
			for e, err := range v.asRoot().ReadDir(ctx, names.Ino, fabric.Pos{}) {
				if err != nil {
					return nil, failed(ctx, err)
				}
				if _, seen := byName[e.Name]; !seen && shown.includes(e.Name) {
					byName[e.Name] = snapshot{e, base}
				}
			}
		}
		var next fabric.Attr
		if base += name + "/"; err == nil && strings.HasPrefix(prefix, base) && fabric.CheckName(name) == fabric.OK && name != hidden {
			next, err = v.Lookup(ctx, dir, name)
		}
		if err == nil && next.Type == fabric.TypeDir {
			if err = v.checkInner(ctx, next.Ino, prefix[len(base):]); err != nil {
				next = fabric.Attr{}
			}
		}
		if err != nil && !errors.Is(err, fabric.NotExist) && !errors.Is(err, fabric.Denied) {
			return nil, failed(ctx, err)
		}
		if dir = next.Ino; next.Type != fabric.TypeDir || dir.Snapshot() != 0 {
			break
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b snapshot) int { return cmp.Compare(b.Cookie, a.Cookie) }), nil
}

// version is one entry of a listing of versions.
type version struct {
	item
	id string // empty for a common prefix
}

// histories has the versions of each key, newest first, or the one entry of a common prefix.
type histories struct {
	byKey map[string][]version
	more  bool // there are keys after the last one
}

// add merges a page of the live tree or of a snapshot that is older than all before it. A version that several
// snapshots share is named after the oldest, so that its ID stays when new snapshots are taken.
func (h *histories) add(p page, id string, limit int) {
	for _, prefix := range p.prefixes {
		h.byKey[prefix] = []version{{key: prefix}}
	}
	for _, o := range p.objects {
		all := h.byKey[o.key]
		if id != liveVersion && o.attr.Type == fabric.TypeDir {
			continue
		}
		if id != liveVersion && len(all) == 0 {
			all = append(all, version{o, deletedVersion})
		}
		switch last := len(all) - 1; {
		case last < 0 || all[last].id == deletedVersion ||
			all[last].attr.Ino.Live() != o.attr.Ino.Live() || all[last].attr.Iver != o.attr.Iver:
			all = append(all, version{o, id})
		case all[last].id != liveVersion:
			all[last] = version{o, id}
		}
		h.byKey[o.key] = all
	}
	if h.more = h.more || p.more || len(h.byKey) > limit; len(h.byKey) > limit {
		for _, key := range slices.Sorted(maps.Keys(h.byKey))[limit:] {
			delete(h.byKey, key)
		}
	}
}

// versions lists the live tree and the snapshots, and returns the versions of the first l.max keys.
func (v *view) versions(ctx context.Context, l listing, snapshots []snapshot) (all []version, more bool, err error) {
	p, err := v.list(ctx, l)
	if err != nil {
		return nil, false, err
	}
	h := histories{byKey: map[string][]version{}}
	h.add(p, liveVersion, l.max)
	end := "" // the first key at which some page was cut off, after which the histories would have gaps
	if p.more {
		end = p.last
	}
	for _, s := range snapshots {
		err := v.checkInner(ctx, s.Attr.Ino, l.prefix[min(len(s.base), len(l.prefix)):])
		if err = failed(ctx, err); err == nil {
			p, err = v.listFrom(ctx, l, s.Attr.Ino, s.base)
		}
		switch {
		case hasCode(err, s3err.ErrAccessDenied), isNoSuchKey(err): // private then, or removed just now
		case err != nil:
			return nil, false, err
		default:
			if h.add(p, versionID(s.Name), l.max); p.more && (end == "" || p.last < end) {
				end = p.last
			}
		}
	}
	for _, key := range slices.Sorted(maps.Keys(h.byKey)) {
		if end == "" || key <= end {
			all = append(all, h.byKey[key]...)
		}
	}
	if len(all) == 0 && end != "" { // a page of nothing but directories of the past
		l.after = end
		return v.versions(ctx, l, snapshots)
	}
	return all, h.more, nil
}

// versionPage returns at most l.max entries after a key, or after one of its versions.
func (v *view) versionPage(ctx context.Context, l listing, afterID string) (all []version, more bool, err error) {
	if l.max <= 0 {
		return nil, false, nil
	}
	var snapshots []snapshot
	if _, past, _ := liveKey(l.prefix); !past {
		if snapshots, err = v.snapshots(ctx, max(l.prefix, v.key.Prefix)); err != nil {
			return nil, false, err
		}
	}
	_, past, _ := liveKey(l.after)
	if rest, ok := strings.CutPrefix(l.after, l.prefix); ok && afterID != "" &&
		len(snapshots) > 0 && !past && (l.delimiter == "" || !strings.Contains(rest, l.delimiter)) {
		if all, _, err = v.versions(ctx, listing{prefix: l.after, max: 1}, snapshots); err != nil {
			return nil, false, err
		}
		all = slices.DeleteFunc(all, func(x version) bool { return x.key != l.after || snapshotOf(x.id) == "" })
		all = all[slices.IndexFunc(all, func(x version) bool { return x.id == afterID })+1:]
	}
	next, more, err := v.versions(ctx, l, snapshots)
	if all = append(all, next...); len(all) > l.max {
		return all[:l.max], true, err
	}
	return all, more && len(all) > 0, err
}

// ListObjectVersions implements backend.Backend.
func (s *store) ListObjectVersions(ctx context.Context, in *s3.ListObjectVersionsInput) (out s3response.ListVersionsResult, err error) {
	l := listing{str(in.Prefix), str(in.Delimiter), keyOfToken(str(in.KeyMarker)), int(aws.ToInt32(in.MaxKeys))}
	v, err := s.authorize(ctx, str(in.Bucket), need{action: policy.ListVersions, key: l.prefix})
	if err != nil {
		return out, err
	}
	all, more, err := v.versionPage(ctx, l, str(in.VersionIdMarker))
	if err != nil {
		return out, err
	}
	out = s3response.ListVersionsResult{
		Name: in.Bucket, Prefix: in.Prefix, KeyMarker: in.KeyMarker, VersionIdMarker: in.VersionIdMarker,
		MaxKeys: in.MaxKeys, Delimiter: in.Delimiter, IsTruncated: &more,
	}
	if more {
		last := all[len(all)-1]
		out.NextKeyMarker, out.NextVersionIdMarker = new(nextMarker(ctx, last.key)), ptr(last.id)
	}
	var files []item
	var ids []string
	for _, x := range all {
		switch x.id {
		case "":
			out.CommonPrefixes = append(out.CommonPrefixes, types.CommonPrefix{Prefix: &x.key})
		case deletedVersion: // when the key was deleted is not known, so it has the time of its last version
			out.DeleteMarkers = append(out.DeleteMarkers, s3response.DeleteMarkerEntry{
				Key: &x.key, VersionId: &x.id, IsLatest: new(true), LastModified: new(s3Time(x.attr.Mtime)), Owner: v.owner(),
			})
		default:
			files, ids = append(files, x.item), append(ids, x.id)
		}
	}
	described, err := v.describeAll(ctx, files)
	for i, c := range described {
		if c.Key != nil {
			out.Versions = append(out.Versions, s3response.ObjectVersion{
				Key: c.Key, ETag: c.ETag, Size: c.Size, LastModified: c.LastModified, Owner: v.owner(),
				IsLatest: new(ids[i] == liveVersion), VersionId: &ids[i], StorageClass: types.ObjectVersionStorageClassStandard,
			})
		}
	}
	return out, err
}
