package web

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

const defaultPage, maxPage = 1000, 10_000 // entries

// Entry describes a file, a directory or a portal.
type Entry struct {
	Name     string    `json:"name"`
	RawName  []byte    `json:"raw_name,omitempty"` // if the name is not UTF-8
	Type     string    `json:"type"`               // file, directory, symlink, fifo, socket, character device or block device
	Mode     string    `json:"mode"`               // octal
	Links    uint32    `json:"links"`
	UID      uint32    `json:"uid"`
	GID      uint32    `json:"gid"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
	ETag     string    `json:"etag"` // with its quotes, as If-Match takes it
}

// Listing is a page of a directory.
type Listing struct {
	Items []Entry `json:"items"`
	Next  string  `json:"next,omitempty"` // the value of "after" for the next page; empty on the last
}

// Version is one version of a file.
type Version struct {
	Entry
	URL       string   `json:"url"`                 // of its content, without the host
	Snapshots []string `json:"snapshots,omitempty"` // that have it, oldest first; empty if only the live tree has it
}

// Versions lists the versions of a file, oldest first.
type Versions struct {
	Items []Version `json:"items"`
}

// Destination is the body of a move or a copy.
type Destination struct {
	To        string `json:"to"`                  // PORTAL/dir/name, in the portal of the source
	Overwrite bool   `json:"overwrite,omitempty"` // replace a file or an empty directory
}

// Content stands for the bytes of a file in an Operation.
type Content struct{}

// Operation is one request of the files API. Its path is /api/v1/RESOURCE/PORTAL/dir/name.
type Operation struct {
	Method, Resource string
	ID, Summary      string
	Parameters       []Parameter
	Status           []int        // of success
	In, Out          reflect.Type // nil without a body

	handle func(*request) error
}

// Parameter is a query parameter or a header of an Operation.
type Parameter struct{ Name, In, Type, Help string }

// Operations returns the table of the files API.
func Operations() []Operation {
	var (
		content, entry, destination = reflect.TypeFor[Content](), reflect.TypeFor[Entry](), reflect.TypeFor[Destination]()

		ifMatch     = Parameter{"If-Match", "header", "string", "Fail with 412 unless the file has this ETag."}
		parents     = Parameter{"parents", "query", "boolean", "Create missing directories."}
		okOrCreated = []int{http.StatusOK, http.StatusCreated}
	)
	return []Operation{
		{Method: "GET", Resource: "files", ID: "GetContent",
			Summary: "Read a file, or ranges of it. HEAD works too.", Out: content, handle: (*request).getFile,
			Status: []int{http.StatusOK, http.StatusPartialContent}, Parameters: []Parameter{
				{"Range", "header", "string", "Such as `bytes=0-1023`."}, ifMatch,
				{"If-None-Match", "header", "string", "Answer 304 if the file has this ETag."}}},
		{Method: "PUT", Resource: "files", ID: "PutContent",
			Summary: "Create or replace a file. It appears whole and durable, or not at all.", In: content, Out: entry,
			Status: okOrCreated, handle: (*request).put, Parameters: []Parameter{
				parents, ifMatch, {"If-None-Match", "header", "string", "With `*`, fail with 412 if the file exists."}}},
		{Method: "DELETE", Resource: "files", ID: "DeletePath",
			Summary: "Remove a file, a link or an empty directory.", Status: []int{http.StatusNoContent},
			handle:     (*request).delete,
			Parameters: []Parameter{{"recursive", "query", "boolean", "Remove a directory with everything in it."}, ifMatch}},
		{Method: "GET", Resource: "stat", ID: "StatPath", Summary: "Describe a file or directory.",
			Out: entry, Status: []int{http.StatusOK}, handle: (*request).stat},
		{Method: "GET", Resource: "list", ID: "ListDirectory",
			Summary: "List a directory by name. The empty path lists the portals.", Out: reflect.TypeFor[Listing](),
			Status: []int{http.StatusOK}, handle: (*request).list, Parameters: []Parameter{
				{"limit", "query", "integer", fmt.Sprintf("Entries per page, from 1 to %d. Default %d.", maxPage, defaultPage)},
				{"after", "query", "string", "The value of `next` in the previous page."}}},
		{Method: "GET", Resource: "versions", ID: "ListVersions",
			Summary: "List the versions of a file in the snapshots and now. It need not exist any more.",
			Out:     reflect.TypeFor[Versions](), Status: []int{http.StatusOK}, handle: (*request).versions},
		{Method: "POST", Resource: "mkdir", ID: "MakeDirectory", Summary: "Create a directory. With `parents`, it may exist.", Out: entry,
			Status: []int{http.StatusCreated}, handle: (*request).mkdir, Parameters: []Parameter{parents}},
		{Method: "POST", Resource: "move", ID: "MovePath",
			Summary: "Rename a file or directory within its portal.", In: destination, Out: entry,
			Status: okOrCreated, handle: (*request).move},
		{Method: "POST", Resource: "copy", ID: "CopyPath",
			Summary: "Copy a file or a tree within its portal, without moving its bytes.", In: destination, Out: entry,
			Status: okOrCreated, handle: (*request).copy},
	}
}

// serveAPI finds the operation of a path below the API's prefix, and runs it.
func (r *request) serveAPI(apiPath string) error {
	var allowed []string
	for _, op := range r.server.operations {
		rest, ok := below(apiPath, "/"+op.Resource)
		if !ok {
			continue
		}
		if op.Method == r.Method || op.Method == http.MethodGet && r.Method == http.MethodHead {
			if err := checkQuery(r.URL.RawQuery, op.Parameters); err != nil {
				return err
			}
			r.path = rest
			return op.handle(r)
		}
		allowed = append(allowed, op.Method)
	}
	if allowed == nil {
		return fail(http.StatusNotFound, fabric.NotExist, "no such operation; see "+apiPrefix+"/openapi.json")
	}
	r.w.Header().Set("Allow", strings.Join(allowed, ", "))
	return fail(http.StatusMethodNotAllowed, fabric.Unsupported, "the method must be "+strings.Join(allowed, " or "))
}

// checkQuery refuses unknown parameters. They are often the rest of a file name whose "?" was not encoded.
func checkQuery(raw string, known []Parameter) error {
	query, err := url.ParseQuery(raw)
	if err != nil {
		return invalid("malformed query: %v", err)
	}
	for name, values := range query {
		i := slices.IndexFunc(known, func(p Parameter) bool { return p.In == "query" && p.Name == name })
		if i < 0 {
			return invalid("unknown parameter %.80q; in a file name, write ? as %%3F", name)
		}
		if _, err := strconv.ParseBool(cmp.Or(values[0], "true")); err != nil && known[i].Type == "boolean" {
			return invalid("%s must be true or false, got %.80q", name, values[0])
		}
	}
	return nil
}

// flag returns a boolean parameter, which is true if it has no value.
func (r *request) flag(name string) bool {
	query := r.URL.Query()
	set, _ := strconv.ParseBool(cmp.Or(query.Get(name), "true"))
	return set && query.Has(name)
}

var typeNames = [...]string{
	fabric.TypeFile: "file", fabric.TypeDir: "directory", fabric.TypeSymlink: "symlink", fabric.TypeFifo: "fifo",
	fabric.TypeSocket: "socket", fabric.TypeChar: "character device", fabric.TypeBlock: "block device",
}

func entryOf(i userfs.Info) Entry {
	a := i.Attr
	e := Entry{Name: i.Base, Type: typeNames[a.Type], Mode: fmt.Sprintf("%04o", a.Mode), Links: a.Nlink, UID: a.UID, GID: a.GID,
		Size: a.Size, Modified: i.ModTime(), ETag: etagOf(a)}
	if !utf8.ValidString(i.Base) {
		e.RawName = []byte(i.Base)
	}
	return e
}

func (r *request) sendEntry(status int, info userfs.Info, err error) error {
	if err == nil {
		sendJSON(r.w, status, entryOf(info))
	}
	return err
}

func (r *request) put() error {
	if r.flag("parents") {
		if err := userfs.CheckPath(r.path); err != nil {
			return err
		}
		if _, err := r.fs.MkdirAll(r.ctx, path.Dir(path.Clean(r.path))); err != nil {
			return missingParent(err)
		}
	}
	info, status, err := r.putFile()
	return r.sendEntry(status, info, err)
}

func (r *request) delete() error {
	err := r.remove(r.flag("recursive"))
	if err == nil {
		r.w.WriteHeader(http.StatusNoContent)
	}
	return err
}

func (r *request) stat() error {
	info, err := r.fs.Stat(r.ctx, r.path)
	return r.sendEntry(http.StatusOK, info, err)
}

func (r *request) list() error {
	query := r.URL.Query()
	limit, err := strconv.Atoi(cmp.Or(query.Get("limit"), strconv.Itoa(defaultPage)))
	if err != nil || limit < 1 || limit > maxPage {
		return invalid("limit must be from 1 to %d, got %.80q", maxPage, query.Get("limit"))
	}
	after, err := base64.RawURLEncoding.DecodeString(query.Get("after"))
	if err != nil || len(after) > fabric.MaxName {
		return invalid("after must be the value of next in an earlier page")
	}
	entries, err := r.fs.List(r.ctx, r.path, string(after))
	if err != nil {
		return err
	}
	page := Listing{Items: []Entry{}}
	for info, err := range entries {
		if err != nil {
			return err
		}
		if len(page.Items) == limit {
			page.Next = base64.RawURLEncoding.EncodeToString([]byte(page.Items[limit-1].Name))
			break
		}
		page.Items = append(page.Items, entryOf(info))
	}
	sendJSON(r.w, http.StatusOK, page)
	return nil
}

func (r *request) versions() error {
	all, err := r.fs.Versions(r.ctx, r.path)
	if err != nil {
		return err
	}
	var answer Versions
	for _, v := range all {
		answer.Items = append(answer.Items, Version{
			entryOf(v.Info), (&url.URL{Path: apiPrefix + "/files" + v.Path}).EscapedPath(), v.Snapshots,
		})
	}
	sendJSON(r.w, http.StatusOK, answer)
	return nil
}

func (r *request) mkdir() (err error) {
	var info userfs.Info
	if r.flag("parents") {
		info, err = r.fs.MkdirAll(r.ctx, r.path)
	} else {
		info, err = r.fs.Make(r.ctx, r.path, fabric.NodeSpec{Type: fabric.TypeDir, Mode: userfs.DirMode})
	}
	return r.sendEntry(http.StatusCreated, info, missingParent(err))
}

func (r *request) move() error {
	return r.toDestination(r.fs.Lstat, func(to string, o userfs.Overwrite) (bool, error) { return r.fs.Rename(r.ctx, r.path, to, o) })
}

func (r *request) copy() error {
	return r.toDestination(r.fs.Stat, func(to string, o userfs.Overwrite) (bool, error) { return r.fs.Copy(r.ctx, r.path, to, o, true) })
}

// toDestination runs a move or a copy. stat describes the source.
func (r *request) toDestination(stat statFunc, do func(to string, o userfs.Overwrite) (replaced bool, err error)) error {
	body, err := r.document()
	if err != nil {
		return err
	}
	var d Destination
	decoder := json.NewDecoder(bytes.NewReader(body))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&d); err != nil {
		return invalid(`the body must be JSON such as {"to": "PORTAL/dir/name"}: %v`, err)
	} else if d.To == "" {
		return invalid(`"to" is required`)
	}
	if err := r.checkSource(stat); err != nil {
		return err
	}
	o, status := userfs.Nothing, http.StatusCreated
	if d.Overwrite {
		o = userfs.Same
	}
	replaced, err := do(d.To, o)
	if err != nil {
		return missingParent(err)
	}
	if replaced {
		status = http.StatusOK
	}
	info, err := r.fs.Lstat(r.ctx, d.To)
	return r.sendEntry(status, info, err)
}
