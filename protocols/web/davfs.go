package web

import (
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"io"
	"io/fs"
	"maps"
	"mime"
	"net/http"
	"os"
	"path"
	"slices"
	"strings"

	"golang.org/x/net/webdav"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// davFS is what package webdav needs of a webdav.FileSystem for one PROPFIND, PROPPATCH, LOCK or UNLOCK.
type davFS struct {
	*request
	known      map[string]userfs.Info // by path
	entries    []userfs.Info          // of the request's directory
	properties map[string][]byte      // of those entries, by path
	outage     error                  // why properties could not be read
}

func newDAVFS(r *request) *davFS {
	return &davFS{request: r, known: map[string]userfs.Info{}, properties: map[string][]byte{}}
}

// readDirectory reads the entries of the request's directory and their properties. Package webdav would ask for the
// properties one entry at a time, at a round trip to the hub each.
func (d *davFS) readDirectory() (err error) {
	if d.entries, err = d.fs.ListFollowing(d.ctx, d.path); err != nil {
		return err
	}
	values, err := d.fs.Xattrs(d.ctx, d.path, d.entries, userfs.PropertiesXattr)
	for i, e := range d.entries {
		name := path.Join(d.path, e.Base)
		d.known[name] = e
		d.properties[name] = values[i]
	}
	return err
}

// Stat implements webdav.FileSystem.
func (d *davFS) Stat(ctx context.Context, name string) (os.FileInfo, error) {
	if info, ok := d.known[path.Clean("/"+name)]; ok {
		return davInfo{info}, nil
	}
	info, err := d.fs.Stat(ctx, name)
	if userfs.IsMissing(err) {
		err = fs.ErrNotExist
	}
	return davInfo{info}, err
}

// OpenFile implements webdav.FileSystem. It creates the empty file of a LOCK, but never truncates one.
func (d *davFS) OpenFile(ctx context.Context, name string, flag int, _ os.FileMode) (webdav.File, error) {
	if flag&os.O_CREATE != 0 {
		file, err := d.fs.Open(ctx, name, os.O_WRONLY|os.O_CREATE, userfs.FileMode)
		if err == nil {
			err = file.Close()
		}
		if err != nil {
			return nil, err
		}
	}
	return davFile{fs: d, name: name}, nil
}

// Mkdir is not used.
func (d *davFS) Mkdir(context.Context, string, os.FileMode) error { return errors.ErrUnsupported }

// RemoveAll is not used.
func (d *davFS) RemoveAll(context.Context, string) error { return errors.ErrUnsupported }

// Rename is not used.
func (d *davFS) Rename(context.Context, string, string) error { return errors.ErrUnsupported }

// davInfo keeps package webdav from reading a file to describe it.
type davInfo struct{ userfs.Info }

// ETag implements webdav.ETager.
func (i davInfo) ETag(context.Context) (string, error) { return etagOf(i.Attr), nil }

// ContentType implements webdav.ContentTyper.
func (i davInfo) ContentType(context.Context) (string, error) {
	if t, _, _ := strings.Cut(mime.TypeByExtension(path.Ext(i.Base)), ";"); t != "" {
		return t, nil
	}
	return "application/octet-stream", nil
}

// davFile is a file or directory without its content. It implements webdav.File and webdav.DeadPropsHolder.
type davFile struct {
	io.ReadWriteSeeker // nil: those requests do not get here
	fs                 *davFS
	name               string
}

// Close implements io.Closer.
func (f davFile) Close() error { return nil }

// Stat implements http.File.
func (f davFile) Stat() (fs.FileInfo, error) { return f.fs.Stat(f.fs.ctx, f.name) }

// Readdir implements http.File.
func (f davFile) Readdir(int) (all []fs.FileInfo, _ error) {
	for _, e := range f.fs.entries {
		all = append(all, e)
	}
	return all, nil
}

// storedProperties is the JSON in userfs.PropertiesXattr (docs/internals/formats/webdav.md).
type storedProperties struct {
	Version    int              `json:"version"`
	Properties []storedProperty `json:"properties"`
}

type storedProperty struct {
	Namespace string `json:"ns"`
	Name      string `json:"name"`
	Language  string `json:"lang,omitempty"`
	XML       string `json:"xml"`
}

func encodeProperties(all map[xml.Name]webdav.Property) []byte {
	stored := []storedProperty{}
	for _, name := range slices.SortedFunc(maps.Keys(all), func(a, b xml.Name) int {
		return strings.Compare(a.Space+" "+a.Local, b.Space+" "+b.Local)
	}) {
		stored = append(stored, storedProperty{name.Space, name.Local, all[name].Lang, string(all[name].InnerXML)})
	}
	value, _ := json.Marshal(storedProperties{1, stored}) // it has only strings
	return value
}

// decodeProperties leaves out what is not well-formed XML. Anyone who can write to the file can set the attribute through a
// mount, and could otherwise forge the rest of a listing.
func decodeProperties(value []byte) map[xml.Name]webdav.Property {
	var stored storedProperties
	all := map[xml.Name]webdav.Property{}
	if json.Unmarshal(value, &stored) != nil || stored.Version != 1 {
		return all
	}
	for _, p := range stored.Properties {
		if name := (xml.Name{Space: p.Namespace, Local: p.Name}); isElement(p.Name, p.XML) && !isLive(name) {
			all[name] = webdav.Property{XMLName: name, Lang: p.Language, InnerXML: []byte(p.XML)}
		}
	}
	return all
}

// isLive reports whether a property is one that the server computes.
func isLive(name xml.Name) bool {
	return name.Space == "DAV:" &&
		(strings.HasPrefix(name.Local, "get") || slices.Contains([]string{"resourcetype", "displayname"}, name.Local))
}

// isElement reports whether a name and its content make exactly one XML element.
func isElement(name, content string) bool {
	text := "<" + name + ">" + content + "</" + name + ">"
	d := xml.NewDecoder(strings.NewReader(text))
	first, _ := d.Token()
	start, ok := first.(xml.StartElement)
	return ok && start.Name.Local == name && d.Skip() == nil && d.InputOffset() == int64(len(text))
}

// DeadProps implements webdav.DeadPropsHolder. A file that the user may not read has none.
func (f davFile) DeadProps() (map[xml.Name]webdav.Property, error) {
	if value, ok := f.fs.properties[path.Clean("/"+f.name)]; ok {
		return decodeProperties(value), nil
	}
	value, err := f.fs.fs.Xattr(f.fs.ctx, f.name, userfs.PropertiesXattr)
	if err != nil && statusOf(fabric.CodeOf(err)) >= http.StatusInternalServerError {
		f.fs.outage = err
		return nil, err
	}
	return decodeProperties(value), nil
}

// Patch implements webdav.DeadPropsHolder.
func (f davFile) Patch(patches []webdav.Proppatch) ([]webdav.Propstat, error) {
	value, err := f.fs.fs.Xattr(f.fs.ctx, f.name, userfs.PropertiesXattr)
	all, result := decodeProperties(value), webdav.Propstat{Status: http.StatusOK}
	for _, patch := range patches {
		for _, p := range patch.Props {
			result.Props = append(result.Props, webdav.Property{XMLName: p.XMLName})
			if delete(all, p.XMLName); !patch.Remove {
				all[p.XMLName] = p
			}
		}
	}
	if err == nil {
		err = f.fs.fs.SetXattr(f.fs.ctx, f.name, userfs.PropertiesXattr, encodeProperties(all))
	}
	if errors.Is(err, fabric.TooBig) {
		result.Status = http.StatusInsufficientStorage
	} else if err != nil {
		result.Status = statusOf(fabric.CodeOf(err))
	}
	return []webdav.Propstat{result}, nil
}
