package s3

import (
	"context"
	"strings"

	"github.com/versity/versitygw/s3err"

	"github.com/spokefs/spokefs/fabric"
)

// hidden is the directory at a bucket's root that no key reaches.
const hidden = fabric.HiddenDir

// path is a key split into file names.
type path struct {
	segments []string
	dir      bool // the key ends in '/'
}

// parseKey splits a key at each '/'. It never normalises one: a segment that is not a valid file name is refused.
func parseKey(key string) (path, error) {
	if len(key) > 1024 {
		return path{}, s3err.GetKeyTooLongErr(int64(len(key)), 1024)
	}
	key, dir := strings.CutSuffix(key, "/")
	p := path{segments: strings.Split(key, "/"), dir: dir}
	for _, s := range p.segments {
		switch fabric.CheckName(s) {
		case fabric.OK:
		case fabric.NameTooLong:
			return path{}, s3err.GetKeyTooLongErr(int64(len(s)), fabric.MaxName)
		default:
			return path{}, s3err.GetAPIError(s3err.ErrInvalidURI)
		}
	}
	top := p.segments
	if len(top) > 2 && top[0] == fabric.SnapshotDir { // a key in a snapshot
		top = top[2:]
	}
	if top[0] == hidden {
		return path{}, s3err.GetAPIError(s3err.ErrAccessDenied)
	}
	return p, nil
}

// isRoot reports whether the keys that start with base are all of the bucket, now or in a snapshot.
func isRoot(base string) bool {
	dir, rest, _ := strings.Cut(base, "/")
	return base == "" || dir == fabric.SnapshotDir && strings.Count(rest, "/") == 1
}

// parent returns the path of p's directory, and p's name in it.
func (p path) parent() (dirs []string, name string) {
	n := len(p.segments) - 1
	return p.segments[:n], p.segments[n]
}

// find looks a key up and returns its inode and the directory that it is in: NoSuchKey if it is not there or is
// of the other kind. A link is not an object: following it could leave the bucket.
func (v *view) find(ctx context.Context, p path) (a fabric.Attr, parent fabric.Ino, err error) {
	attrs, err := v.Walk(ctx, v.Root(), p.segments)
	if err != nil {
		return a, 0, failed(ctx, err)
	}
	a, parent = attrs[len(attrs)-1], v.Root()
	if len(attrs) > 1 {
		parent = attrs[len(attrs)-2].Ino
	}
	if (a.Type == fabric.TypeDir) != p.dir || (a.Type != fabric.TypeDir && a.Type != fabric.TypeFile) {
		return fabric.Attr{}, 0, s3err.GetAPIError(s3err.ErrNoSuchKey)
	}
	return a, parent, nil
}

// atKey calls use with the inode of a key, again if that inode is replaced meanwhile.
func atKey[T any](ctx context.Context, v *view, key string, use func(a fabric.Attr) (T, error)) (none T, err error) {
	p, err := parseKey(key)
	if err != nil {
		return none, err
	}
	return retryOvertaken(ctx, func() (T, error) {
		var a fabric.Attr
		if v.snapshot != "" {
			a, err = v.findPast(ctx, p, key)
		} else {
			a, _, err = v.find(ctx, p)
		}
		if err := v.checkACL(ctx, &a, err); err != nil {
			return none, err
		}
		return use(a)
	})
}
