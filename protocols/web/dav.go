package web

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"

	"golang.org/x/net/webdav"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// Package webdav reads and writes the XML of properties and locks. The other methods are served here, because it would
// leave a cut PUT in place of the old file, copy bytes, and remove a destination before it knows that a move works.

const davMethods = "OPTIONS, GET, HEAD, PUT, DELETE, MKCOL, COPY, MOVE, PROPFIND, PROPPATCH, LOCK, UNLOCK"

func describeDAV(h http.Header) {
	h.Set("Allow", davMethods)
	h.Set("DAV", "1, 2")
	h.Set("MS-Author-Via", "DAV")
}

// davRequest is a WebDAV request.
type davRequest struct {
	*request
	tokens []string // of the locks that it submits
}

func (r *request) serveDAV() (err error) {
	if err := userfs.CheckPath(r.path); err != nil {
		return err
	}
	if strings.Contains(r.RequestURI, "#") { // a DELETE would otherwise miss its aim
		return invalid("a request must not have a fragment; in a file name, write # as %%23")
	}
	r.path = path.Clean(r.path)
	d := davRequest{request: r}
	if d.tokens, err = r.evaluateIf(); err != nil {
		return err
	}
	switch r.Method {
	case "GET", "HEAD":
		return d.get()
	case "PUT":
		return d.put()
	case "DELETE":
		return d.delete()
	case "MKCOL":
		return d.mkcol()
	case "COPY", "MOVE":
		return d.copyOrMove()
	case "PROPFIND":
		return d.propfind()
	case "PROPPATCH":
		return d.proppatch()
	case "LOCK":
		return d.lock()
	case "UNLOCK":
		return d.delegate(newDAVFS(r))
	}
	return d.notAllowed("the method is not supported")
}

func (d davRequest) notAllowed(why string) error {
	d.w.Header().Set("Allow", davMethods)
	return fail(http.StatusMethodNotAllowed, fabric.Unsupported, why)
}

// mayChange returns Locked unless the request submits the locks that cover a path. With tree, that includes those below
// it, and those of the directory whose entries change.
func (d davRequest) mayChange(name string, tree bool) error {
	return d.server.locks.check(name, tree, d.user, d.tokens)
}

func (d davRequest) get() error {
	err := d.getFile()
	if errors.Is(err, fabric.IsDir) {
		return d.notAllowed("this is a directory; list it with a WebDAV client, or at " + apiPrefix + "/list/")
	}
	return err
}

func (d davRequest) put() error {
	_, missing := d.fs.Stat(d.ctx, d.path)
	if err := d.mayChange(d.path, missing != nil); err != nil {
		return err
	}
	_, status, err := d.putFile()
	if errors.Is(err, fabric.IsDir) {
		return d.notAllowed("this is a directory")
	}
	return d.done(status == http.StatusOK, err)
}

// done answers a request that has created or replaced something.
func (d davRequest) done(replaced bool, err error) error {
	switch {
	case err != nil:
	case replaced:
		d.w.WriteHeader(http.StatusNoContent)
	default:
		d.w.WriteHeader(http.StatusCreated)
	}
	return err
}

func (d davRequest) delete() error {
	if err := d.mayChange(d.path, true); err != nil {
		return err
	}
	if err := d.remove(strings.EqualFold(cmp.Or(d.Header.Get("Depth"), "infinity"), "infinity")); err != nil {
		return err
	}
	d.server.locks.drop(d.path)
	return d.done(true, nil)
}

func (d davRequest) mkcol() error {
	if body, err := d.document(); err != nil || len(body) > 0 {
		return cmp.Or(err, fail(http.StatusUnsupportedMediaType, fabric.Unsupported, "MKCOL takes no body"))
	}
	if err := d.mayChange(d.path, true); err != nil {
		return err
	}
	_, err := d.fs.Make(d.ctx, d.path, fabric.NodeSpec{Type: fabric.TypeDir, Mode: userfs.DirMode})
	if errors.Is(err, fabric.Exist) {
		return d.notAllowed("the name exists")
	}
	return d.done(false, missingParent(err))
}

// davPath returns the path that a URL in a header names. Its host is not compared with ours, which a proxy may have changed.
func davPath(text string) (string, error) {
	u, err := url.Parse(text)
	if err != nil || text == "" || u.RawQuery+u.Fragment != "" {
		return "", invalid("%.200q is not the URL of a file", text)
	}
	name, ok := below(u.Path, davPrefix)
	if !ok {
		return "", fail(http.StatusBadGateway, fabric.Invalid, "the URL must be below "+davPrefix+"/")
	}
	return path.Clean(name), userfs.CheckPath(name)
}

func (d davRequest) copyOrMove() error {
	to, err := davPath(d.Header.Get("Destination"))
	if err != nil {
		return err
	}
	o, known := map[string]userfs.Overwrite{"": userfs.Anything, "T": userfs.Anything,
		"F": userfs.Nothing}[strings.ToUpper(d.Header.Get("Overwrite"))]
	depth, isCopy := strings.ToLower(cmp.Or(d.Header.Get("Depth"), "infinity")), d.Method == "COPY"
	switch {
	case !known:
		return invalid("Overwrite must be T or F")
	case depth != "infinity" && !(isCopy && depth == "0"):
		return invalid("Depth must be infinity, or 0 for a copy")
	case to == d.path:
		return fail(http.StatusForbidden, fabric.Invalid, "the source and the destination are the same")
	}
	var replaced bool
	if isCopy {
		if err := cmp.Or(d.checkSource(d.fs.Stat), d.mayChange(to, true)); err != nil {
			return err
		}
		replaced, err = d.fs.Copy(d.ctx, d.path, to, o, depth == "infinity")
	} else {
		if err := cmp.Or(d.checkSource(d.fs.Lstat), d.mayChange(d.path, true), d.mayChange(to, true)); err != nil {
			return err
		}
		if replaced, err = d.fs.Rename(d.ctx, d.path, to, o); err == nil {
			d.server.locks.drop(d.path)
		}
	}
	if errors.Is(err, fabric.Exist) {
		return failure{http.StatusPreconditionFailed, err}
	}
	return d.done(replaced, missingParent(err))
}

// propfind reads the directory first, because package webdav would answer an error with an incomplete list.
func (d davRequest) propfind() error {
	depth := d.Header.Get("Depth")
	info, err := d.fs.Stat(d.ctx, d.path)
	if err != nil {
		return err
	}
	if info.IsDir() && depth != "0" && depth != "1" {
		return fail(http.StatusForbidden, fabric.Unsupported, "Depth must be 0 or 1")
	}
	fs := newDAVFS(d.request)
	fs.known[d.path] = info
	if info.IsDir() && depth == "1" {
		if err := fs.readDirectory(); err != nil {
			return err
		}
	}
	return d.delegate(fs)
}

func (d davRequest) proppatch() error {
	if err := cmp.Or(d.checkSource(d.fs.Stat), d.mayChange(d.path, false), d.fs.CheckWritable(d.ctx, d.path)); err != nil {
		return err
	}
	d.Request = d.Clone(d.ctx)
	d.Header.Del("If") // it has been evaluated
	return d.delegate(newDAVFS(d.request))
}

// lock needs write permission, or a reader could keep writers out.
func (d davRequest) lock() error {
	if err := d.fs.CheckWritable(d.ctx, d.path); err != nil {
		return missingParent(err)
	}
	d.Request = d.Clone(d.ctx)
	d.Header.Set("Timeout", grantedTimeout(d.Header.Get("Timeout")))
	return d.delegate(newDAVFS(d.request))
}

// delegate lets package webdav answer the request.
func (d davRequest) delegate(fs *davFS) error {
	body, err := d.document()
	if err != nil {
		return err
	}
	r := d.WithContext(d.ctx)
	r.Body = io.NopCloser(bytes.NewReader(body))
	h := webdav.Handler{Prefix: davPrefix, FileSystem: fs, LockSystem: userLocks{&d.server.locks, d.user, d.Method == "LOCK"}}
	h.ServeHTTP(d.w, r)
	if fs.outage != nil { // a part of the answer may have been sent, and must not pass for all of it
		panic(http.ErrAbortHandler)
	}
	return nil
}
