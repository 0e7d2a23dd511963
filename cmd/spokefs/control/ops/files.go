package ops

import (
	"encoding/base64"
	"errors"
	"fmt"
	"path"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/spokefs/spokefs/cmd/spokefs/control/gateway"
	"github.com/spokefs/spokefs/cmd/spokefs/control/rest"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
)

// fileOps read and change a portal's files as root.
func fileOps() []Op {
	return []Op{
		{
			Call:   "List(portal, path string) []File",
			Doc:    "lists a directory of a portal, as root.",
			ByHand: true,
			Rule: gateway.Rule{
				Route: "GET /v1/list", Action: "file.list",
				Role: operator, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /portals/{portal}/entries", "Entries(portal, path string) []Entry",
					"List a directory, by name.",
					entries).With(listingParameters...),
			},
		},
		{
			Call: "Read(portal, path string, w io.Writer)",
			Doc:  "copies a file of a portal to w, as root.",
			Rule: gateway.Rule{
				Route: "GET /v1/file", Action: "file.read",
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode, Streams: true,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /portals/{portal}/file", "ReadFile(portal, path string, w io.Writer)",
					"Read a file, as root.",
					func(r *request, _ none) (rest.Stream, error) {
						return rest.Stream{}, r.Node.Read(r.Ctx, r.Portal(), r.Path(), r)
					}).With(pathParameter),
				rest.Handle("POST /portals/{portal}/download", "Download(portal, path string, w io.Writer)",
					"Read a file as root, for a browser to save. The body may be a form whose `csrf_token` replaces the header.",
					func(r *request, _ rest.Stream) (rest.Stream, error) {
						r.SaveAs(path.Base(r.Path()))
						return rest.Stream{}, r.Node.Read(r.Ctx, r.Portal(), r.Path(), r)
					}).With(pathParameter).FromForm(),
			},
		},
		{
			Call: "Write(portal, path string, r io.Reader)",
			Doc:  "creates or replaces a file of a portal, as root.",
			Rule: gateway.Rule{
				Route: "PUT /v1/file", Action: "file.write", Audit: file,
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("PUT /portals/{portal}/file", "PutFile(portal, path string, content io.Reader)",
					"Create or replace a file, as root.",
					func(r *request, _ rest.Stream) (none, error) {
						return none{}, r.Node.Write(r.Ctx, r.Portal(), r.Path(), r.Body)
					}).With(pathParameter),
			},
		},
		{
			Call: "WriteEntry(portal, path, kind, modified, source string, r io.Reader)",
			Doc: `is Write for a "file", a "symlink" whose target is r, or a "directory". ` +
				"It also sets the modification time, which is given as in RFC 3339. " +
				"Unless source is empty, it has the permissions of what is copied, as UID:GID:MODE with an octal mode.",
			Rule: gateway.Rule{
				Route: "PUT /v1/entry", Action: "file.write", Audit: file,
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("PUT /portals/{portal}/entry", "PutEntry(portal, path, kind, modified string, content io.Reader)",
					"Put a file, a symbolic link or a directory with its modification time, as root. A link's body is its target.",
					func(r *request, _ rest.Stream) (none, error) {
						return none{}, r.Node.WriteEntry(r.Ctx, r.Portal(), r.Path(), r.Param("kind"), r.Param("modified"), "", r.Body)
					}).With(pathParameter,
					rest.Parameter{Name: "kind", Type: "string", Help: "`file`, `symlink` or `directory`."},
					rest.Parameter{Name: "modified", Type: "string", Help: "The modification time, as in RFC 3339."}),
			},
		},
		{
			Call: "ReadLink(portal, path string, w io.Writer)",
			Doc:  "copies the target of a symbolic link to w, as root.",
			Rule: gateway.Rule{
				Route: "GET /v1/link", Action: "file.read",
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("GET /portals/{portal}/link", "ReadLink(portal, path string, w io.Writer)",
					"Read the target of a symbolic link, as root.",
					func(r *request, _ none) (rest.Stream, error) {
						return rest.Stream{}, r.Node.ReadLink(r.Ctx, r.Portal(), r.Path(), r)
					}).With(pathParameter),
			},
		},
		{
			Call: "MakeDir(portal, path string)",
			Doc:  "creates a directory and its parents, as root.",
			Rule: gateway.Rule{
				Route: "PUT /v1/dir", Action: "file.mkdir", Audit: file,
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.PortalParameter,
			},
			REST: []rest.Route{
				rest.Handle("PUT /portals/{portal}/directory", "PutDirectory(portal, path string)",
					"Create a directory and its parents, as root.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.MakeDir(r.Ctx, r.Portal(), r.Path())
					}).With(pathParameter),
			},
		},
		{
			Call: "RemoveTree(r TreeRemoval)",
			Doc:  "removes a file or a tree as root, and follows no symbolic link. A missing path is no error.",
			Rule: gateway.Rule{
				Route: "POST /v1/tree/remove", Action: "file.remove", Audit: change,
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(r *admin.TreeRemoval) string { return r.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("DELETE /portals/{portal}/tree", "RemoveTree(portal, path string)",
					"Remove a file, or a directory and everything below it, as root.",
					func(r *request, _ none) (none, error) {
						return none{}, r.Node.RemoveTree(r.Ctx, admin.TreeRemoval{Portal: r.Portal(), Path: r.Path()})
					}).With(rest.Parameter{Name: "path", Type: "string", Help: "A path in the portal, other than its root."}),
			},
		},
		{
			Call: "Rename(r Renaming)",
			Doc:  "renames or moves a file or directory as root. It replaces nothing, and returns Exist instead.",
			Rule: gateway.Rule{
				Route: "POST /v1/rename", Action: "file.rename", Audit: change,
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(r *admin.Renaming) string { return r.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("POST /portals/{portal}/renames", "Rename(portal string, r RenameRequest)",
					"Rename or move a file or directory, as root. The answer is 409 if the new path exists.",
					func(r *request, what api.RenameRequest) (none, error) {
						return none{}, r.Node.Rename(r.Ctx, admin.Renaming{Portal: r.Portal(), Path: what.Path, To: what.To})
					}),
			},
		},
		{
			Call: "SetAccess(a Access)",
			Doc:  "sets the owner and the mode of a file, as root.",
			Rule: gateway.Rule{
				Route: "POST /v1/access", Action: "file.access", Audit: change,
				Role: adminRole, PerNamespace: true, At: gateway.AnyNode,
				Parse: gateway.InPortal(func(a *admin.Access) string { return a.Portal }),
			},
			REST: []rest.Route{
				rest.Handle("PUT /portals/{portal}/access", "PutAccess(portal, path string, a Access)",
					"Set the owner and the mode of a file or directory.",
					putAccess).With(pathParameter),
			},
		},
	}
}

var pathParameter = rest.Parameter{Name: "path", Type: "string", Help: "A path in the portal. Default: its root."}

var listingParameters = []rest.Parameter{
	rest.LimitParameter, rest.AfterParameter, pathParameter,
	{Name: "from", Type: "string", Help: "Leave out the names that sort before this one."},
}

var typeNames = map[fabric.Type]string{
	fabric.TypeFile: "file", fabric.TypeDir: "directory", fabric.TypeSymlink: "symlink", fabric.TypeFifo: "fifo",
	fabric.TypeSocket: "socket", fabric.TypeChar: "character device", fabric.TypeBlock: "block device",
}

func describeEntry(f admin.File) api.Entry {
	a := f.Attr
	e := api.Entry{
		Name: f.Name, Type: typeNames[a.Type], Mode: fmt.Sprintf("%04o", a.Mode),
		Links: a.Nlink, UID: a.UID, GID: a.GID, Size: a.Size, Modified: timeOf(a.Mtime),
	}
	if !utf8.ValidString(f.Name) {
		e.RawName = []byte(f.Name)
	}
	return e
}

func putAccess(r *request, a api.Access) (none, error) {
	mode, err := strconv.ParseUint(strings.TrimPrefix(a.Mode, "0o"), 8, 12)
	if err != nil {
		return none{}, rest.Invalid(`mode must be octal, such as "755" or "2775", got %.80q`, a.Mode)
	}
	return none{}, r.Node.SetAccess(r.Ctx, admin.Access{Portal: r.Portal(), Path: r.Path(), UID: a.UID, GID: a.GID, Mode: uint16(mode)})
}

func entries(r *request, _ none) (api.Page[api.Entry], error) {
	files, next, err := pageOfFiles(r, func(from string, limit int) ([]admin.File, error) {
		return r.Node.ListPage(r.Ctx, r.Portal(), r.Path(), from, limit)
	})
	page := api.Page[api.Entry]{Items: convert(files, describeEntry), Next: next}
	if err != nil {
		return page, err
	}
	return page, addTotals(r, files, page.Items)
}

// pageOfFiles reads only the page that was asked for, however large the directory is.
func pageOfFiles(r *request, list func(from string, limit int) ([]admin.File, error)) (files []admin.File, next string, err error) {
	after, limit, err := r.Paging()
	if err != nil {
		return nil, "", err
	}
	from := r.Param("from")
	if after != "" {
		from = max(from, after+"\x00")
	}
	if files, err = list(from, limit+1); len(files) > limit {
		files, next = files[:limit], base64.RawURLEncoding.EncodeToString([]byte(files[limit-1].Name))
	}
	return files, next, err
}

func addTotals(r *request, files []admin.File, items []api.Entry) error {
	request := admin.TotalsRequest{Portal: r.Portal()}
	var places []int
	for i, f := range files {
		if f.Attr.Type == fabric.TypeDir {
			request.Inodes, places = append(request.Inodes, f.Attr.Ino), append(places, i)
		}
	}
	if len(places) == 0 {
		return nil
	}
	totals, err := r.Node.Totals(r.Ctx, request)
	if errors.Is(err, fabric.NotExist) { // the portal is new, or of an attached hub
		return nil
	}
	for i, t := range totals {
		if !t.Counted.IsZero() {
			items[places[i]].Total = &t
		}
	}
	return err
}
