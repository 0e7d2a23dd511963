package web

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// This file has the requests that the files API and WebDAV share.

// etagOf identifies a version of a file, at every site.
func etagOf(a fabric.Attr) string { return fmt.Sprintf(`"%x-%x"`, uint64(a.Ino.Live()), a.Iver) }

// getFile answers GET and HEAD, with ranges and conditions, from one version of a file.
func (r *request) getFile() error {
	file, err := r.fs.OpenVersion(r.ctx, r.path)
	if err != nil {
		return err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	h := r.w.Header()
	h.Set("ETag", etagOf(info.Attr))
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", cmp.Or(mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(r.path)}), "attachment"))
	http.ServeContent(r.w, r.Request, "", info.ModTime(), newContentReader(file, info.Size(), r.Header.Get("Range") != ""))
	return nil
}

// contentReader reads a file in larger pieces than http.ServeContent asks for.
type contentReader struct {
	*bufio.Reader
	section *io.SectionReader
}

// newContentReader reads nothing ahead for ranges, since that could fetch chunks that nobody wants.
func newContentReader(file *userfs.File, size int64, ranges bool) io.ReadSeeker {
	section := io.NewSectionReader(file, 0, size)
	if ranges {
		return section
	}
	return contentReader{bufio.NewReaderSize(section, int(min(size, userfs.BufferSize))), section}
}

// Seek implements io.Seeker.
func (c contentReader) Seek(offset int64, whence int) (int64, error) {
	if whence == io.SeekCurrent {
		offset -= int64(c.Buffered())
	}
	c.Reset(c.section)
	return c.section.Seek(offset, whence)
}

// putFile stores the request's body, and returns the status to answer with.
func (r *request) putFile() (info userfs.Info, status int, err error) {
	switch limit := r.server.MaxUpload; {
	case r.Header.Get("Content-Range") != "":
		return info, 0, invalid("a PUT replaces the whole file, and cannot have Content-Range")
	case r.ContentLength > limit:
		return info, 0, tooLarge(limit)
	case strings.HasSuffix(r.URL.Path, "/"):
		return info, 0, invalid("the path of a file must not end in a slash")
	}
	cond, err := r.condition(r.fs.Stat(r.ctx, r.path))
	if err != nil {
		return info, 0, missingParent(err)
	}
	if link, err := r.fs.Lstat(r.ctx, r.path); err == nil && link.Attr.Type == fabric.TypeSymlink && cond != (fabric.Cond{}) {
		cond = fabric.Cond{Ino: link.Attr.Ino, Iver: link.Attr.Iver} // the client knows the target, but the link is replaced
	}
	info, replaced, err := r.fs.Put(r.ctx, r.path, http.MaxBytesReader(r.w, r.Body, r.server.MaxUpload), cond)
	if err != nil {
		return info, 0, missingParent(err)
	}
	r.w.Header().Set("ETag", etagOf(info.Attr))
	if replaced {
		return info, http.StatusOK, nil
	}
	return info, http.StatusCreated, nil
}

// remove removes the request's path if its conditions hold. With recursive, a directory need not be empty.
func (r *request) remove(recursive bool) error {
	info, err := r.fs.Lstat(r.ctx, r.path)
	if err != nil {
		return err
	}
	cond, err := r.condition(info, nil)
	if err != nil {
		return err
	}
	if recursive && info.IsDir() {
		return r.fs.RemoveAll(r.ctx, r.path)
	}
	return r.fs.Remove(r.ctx, r.path, fabric.RemoveAny, cond)
}

// condition evaluates the request's conditional headers for the result of a Stat. It returns Precondition, or the condition
// under which they still hold when the change is made.
func (r *request) condition(now userfs.Info, err error) (fabric.Cond, error) {
	if err != nil && !errors.Is(err, fabric.NotExist) {
		return fabric.Cond{}, err
	}
	exists := err == nil
	match := strings.Join(r.Header.Values("If-Match"), ",")
	noneMatch := strings.Join(r.Header.Values("If-None-Match"), ",")
	since, badDate := http.ParseTime(r.Header.Get("If-Unmodified-Since"))
	hasDate := badDate == nil && match == "" && exists
	switch {
	case match != "" && !(exists && listsETag(match, now.Attr, false)),
		noneMatch != "" && exists && listsETag(noneMatch, now.Attr, true),
		hasDate && now.ModTime().Truncate(time.Second).After(since):
		return fabric.Cond{}, fabric.Precondition
	case match+noneMatch == "" && !hasDate && r.Header.Get("If") == "":
		return fabric.Cond{}, nil
	}
	return fabric.Cond{Absent: !exists, Ino: now.Attr.Ino, Iver: now.Attr.Iver}, nil
}

// listsETag reports whether the value of If-Match or, with weak, If-None-Match covers a version.
func listsETag(list string, a fabric.Attr, weak bool) bool {
	for tag := range strings.SplitSeq(list, ",") {
		if tag = strings.TrimSpace(tag); tag == "*" || tag == etagOf(a) || weak && tag == "W/"+etagOf(a) {
			return true
		}
	}
	return false
}

// document returns the request's body, which is JSON or XML.
func (r *request) document() ([]byte, error) {
	return io.ReadAll(http.MaxBytesReader(r.w, r.Body, maxDocument))
}

// statFunc is userfs.FS.Stat or Lstat.
type statFunc func(context.Context, string) (userfs.Info, error)

// checkSource returns nil if the source of a move or a copy exists and meets the request's conditions.
func (r *request) checkSource(stat statFunc) error {
	info, err := stat(r.ctx, r.path)
	if err == nil {
		_, err = r.condition(info, nil)
	}
	return err
}
