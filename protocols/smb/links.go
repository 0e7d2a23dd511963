package smb

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/spokefs/spokefs/fabric"
)

// maxLinks is how many symbolic links the kernel follows in one path.
const maxLinks = 40

// isHiddenLink reports whether an entry of dir is a symbolic link that leads to a directory, or to nothing that Samba
// can show.
func (s *sharedFS) isHiddenLink(ctx context.Context, dir fabric.Ino, entry fabric.Attr) (bool, error) {
	at, err := entry, error(nil)
	if at.Type == fabric.TypeNone {
		at, err = s.Stat(ctx, entry.Ino)
	}
	var rest []string
	links := 0
	for err == nil && (at.Type == fabric.TypeSymlink || len(rest) > 0) {
		if at.Type != fabric.TypeSymlink {
			dir = at.Ino
			at, err = s.Lookup(ctx, dir, rest[0])
			rest = rest[1:]
			continue
		}
		var target string
		target, err = s.ReadLink(ctx, at.Ino)
		if links++; links > maxLinks || strings.HasPrefix(target, "/") { // Samba follows neither
			return true, nil
		}
		rest = append(strings.FieldsFunc(target, func(r rune) bool { return r == '/' }), rest...)
		at = fabric.Attr{Ino: dir, Type: fabric.TypeDir}
	}
	if errors.Is(err, fabric.Held) { // an error would end the listing
		return false, nil
	}
	leadsNowhere := []fabric.Code{fabric.NotExist, fabric.NotDir, fabric.Denied, fabric.Stale, fabric.NameTooLong, fabric.Invalid}
	if slices.Contains(leadsNowhere, fabric.CodeOf(err)) {
		return links > 0, nil
	}
	return err == nil && links > 0 && at.Type == fabric.TypeDir, err
}

// removeLinks empties a directory that has nothing but hidden links, and otherwise returns NotEmpty.
func (s *sharedFS) removeLinks(ctx context.Context, parent fabric.Ino, name string) error {
	dir, err := s.Lookup(ctx, parent, name)
	if err != nil {
		return err
	}
	var links []fabric.Entry
	for e, err := range s.FS.ReadDir(ctx, dir.Ino, fabric.Pos{}) {
		isLink := false
		if err == nil {
			isLink, err = s.isHiddenLink(ctx, dir.Ino, e.Attr)
		}
		if err != nil {
			return err
		}
		if !isLink {
			return fabric.NotEmpty
		}
		links = append(links, e)
	}
	for _, e := range links {
		_, err := s.FS.Remove(ctx, dir.Ino, e.Name, fabric.RemoveFile, fabric.Cond{Ino: e.Attr.Ino})
		if err != nil && !errors.Is(err, fabric.NotExist) {
			return err
		}
	}
	return nil
}
