package node

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/fsutil"
)

// WriteEntry implements ops.Node.
func (p *Process) WriteEntry(ctx context.Context, portal, path, kind, modified, source string, r io.Reader) error {
	when, err := time.Parse(time.RFC3339Nano, modified)
	if err != nil || !time.Unix(0, when.UnixNano()).Equal(when) {
		return &fabric.Error{Op: fmt.Sprintf("%s: the modification time %.80q", path, modified), Code: fabric.Invalid}
	}
	permissions, err := parsePermissions(source)
	if err != nil {
		return err
	}
	fs, err := p.rootOf(ctx, portal)
	if err != nil {
		return err
	}
	switch {
	case kind == "file":
		err = fsutil.ReplaceWithCopy(ctx, fs, path, r, permissions)
	case kind == "symlink":
		err = replaceLink(ctx, fs, path, r)
	case kind == "directory" && permissions != nil:
		err = fsutil.MkdirAsCopy(ctx, fs, path, *permissions)
	case kind == "directory":
		err = fsutil.MkdirAll(ctx, fs, path)
	default:
		return &fabric.Error{Op: fmt.Sprintf("the kind %.80q", kind), Code: fabric.Invalid}
	}
	if err == nil {
		err = setModified(ctx, fs, path, when)
	}
	return explainRefusal(portal, path, err)
}

// parsePermissions reads UID:GID:MODE. It returns nil for an empty text.
func parsePermissions(text string) (p *fabric.Permissions, _ error) {
	if text != "" {
		p = &fabric.Permissions{}
		if _, err := fmt.Sscanf(text+"\n", "%d:%d:%o\n", &p.UID, &p.GID, &p.Mode); err != nil || p.Mode&^(fabric.ModePerm|fabric.ModeSticky) != 0 {
			return nil, &fabric.Error{Op: fmt.Sprintf("the permissions %.80q", text), Code: fabric.Invalid}
		}
	}
	return p, nil
}

func setModified(ctx context.Context, fs fabric.FS, path string, when time.Time) error {
	a, err := fsutil.Lookup(ctx, fs, path)
	if err != nil {
		return err
	}
	if _, err := fs.SetAttr(ctx, a.Ino, fabric.SetAttr{Set: fabric.SetMtime, Mtime: fabric.Time(when.UnixNano())}); err != nil {
		return err
	}
	return fs.Sync(ctx, a.Ino)
}

// replaceLink puts a symbolic link in place of whatever is at path, unless that is a directory. A failure leaves the old entry.
func replaceLink(ctx context.Context, fs fabric.FS, path string, r io.Reader) error {
	const tooLong = 64 << 10 // Make refuses far less
	target, err := io.ReadAll(io.LimitReader(r, tooLong))
	if err != nil {
		return err
	}
	names := fsutil.Split(path)
	if len(names) == 0 {
		return fabric.IsDir
	}
	dir, err := fsutil.Lookup(ctx, fs, strings.Join(names[:len(names)-1], "/"))
	if err != nil {
		return err
	}
	name, link := names[len(names)-1], fabric.NodeSpec{Type: fabric.TypeSymlink, Mode: 0o777, Target: string(target)}
	_, _, err = fs.Make(ctx, dir.Ino, name, link)
	if errors.Is(err, fabric.Exist) {
		err = renameLinkOver(ctx, fs, dir.Ino, name, link)
	}
	if err != nil {
		return &fabric.Error{Op: path, Code: fabric.CodeOf(err), Err: err}
	}
	return nil
}

func renameLinkOver(ctx context.Context, fs fabric.FS, dir fabric.Ino, name string, link fabric.NodeSpec) error {
	tmp := ".spokefs-cp-" + rand.Text()
	if _, _, err := fs.Make(ctx, dir, tmp, link); err != nil {
		return err
	}
	_, _, err := fs.Rename(ctx, dir, tmp, dir, name, fabric.RenameReplace)
	if err != nil {
		_, _ = fs.Remove(context.WithoutCancel(ctx), dir, tmp, fabric.RemoveFile, fabric.Cond{}) // the first error says more
	}
	return err
}

// ReadLink implements ops.Node.
func (p *Process) ReadLink(ctx context.Context, portal, path string, w io.Writer) error {
	fs, a, err := p.lookup(ctx, portal, path)
	if err != nil {
		return err
	}
	target, err := fs.ReadLink(ctx, a.Ino)
	if err == nil {
		_, err = io.WriteString(w, target)
	}
	return err
}
