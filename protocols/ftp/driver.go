package ftp

import (
	"cmp"
	"context"
	"errors"
	"os"
	"time"

	ftpserver "github.com/fclairamb/ftpserverlib"
	"github.com/spf13/afero"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

var (
	_ ftpserver.ClientDriverExtensionFileList       = (*driver)(nil)
	_ ftpserver.ClientDriverExtentionFileTransfer   = (*driver)(nil)
	_ ftpserver.ClientDriverExtensionRemoveDir      = (*driver)(nil)
	_ ftpserver.ClientDriverExtensionAvailableSpace = (*driver)(nil)
)

// driver is a client's view of the files. It implements ftpserver.ClientDriver.
type driver struct {
	ctx  context.Context
	conn *client
	// command returns the FTP command that is being served.
	command func() string
	fs      userfs.FS
}

// replyError is an error as the client gets it.
type replyError struct {
	message string
	code    error // one of the library's, which selects the reply's number; may be nil
}

func (e replyError) Error() string { return e.message }
func (e replyError) Unwrap() error { return e.code }

// reply translates an error of the file system.
func (d *driver) reply(err error) error {
	switch fabric.CodeOf(err) {
	case fabric.OK:
		return nil
	case fabric.Unavailable, fabric.Held, fabric.Fenced, fabric.Unknown:
		d.conn.closeForOutage(userfs.Message(err))
	case fabric.NoSpace, fabric.Quota, fabric.TooBig:
		return replyError{userfs.Message(err), ftpserver.ErrStorageExceeded}
	case fabric.NameTooLong:
		return replyError{userfs.Message(err), ftpserver.ErrFileNameNotAllowed}
	}
	return replyError{message: userfs.Message(err)}
}

// Name implements afero.Fs.
func (d *driver) Name() string { return "spokefs" }

// Mkdir implements afero.Fs.
func (d *driver) Mkdir(name string, _ os.FileMode) error {
	_, err := d.fs.Make(d.ctx, name, fabric.NodeSpec{Type: fabric.TypeDir, Mode: userfs.DirMode})
	return d.reply(err)
}

// MkdirAll implements afero.Fs.
func (d *driver) MkdirAll(name string, _ os.FileMode) error {
	_, err := d.fs.MkdirAll(d.ctx, name)
	return d.reply(err)
}

// Remove implements afero.Fs.
func (d *driver) Remove(name string) error {
	return d.reply(d.fs.Remove(d.ctx, name, fabric.RemoveFile, fabric.Cond{}))
}

// RemoveDir implements ftpserver.ClientDriverExtensionRemoveDir. It also removes a link to a directory, which a client
// that asks about the name takes for a directory.
func (d *driver) RemoveDir(name string) error {
	err := d.fs.Remove(d.ctx, name, fabric.RemoveDir, fabric.Cond{})
	if errors.Is(err, fabric.NotEmpty) {
		if err = d.fs.RemoveHiddenLinks(d.ctx, name); err == nil {
			err = d.fs.Remove(d.ctx, name, fabric.RemoveDir, fabric.Cond{})
		}
	}
	if !errors.Is(err, fabric.NotDir) {
		return d.reply(err)
	}
	target, statErr := d.fs.Stat(d.ctx, name)
	if statErr != nil || !target.IsDir() {
		return d.reply(cmp.Or(statErr, err))
	}
	return d.Remove(name)
}

// RemoveAll implements afero.Fs.
func (d *driver) RemoveAll(name string) error {
	defer d.conn.Hold()()
	return d.reply(d.fs.RemoveAll(d.ctx, name))
}

// Rename implements afero.Fs.
func (d *driver) Rename(from, to string) error {
	_, err := d.fs.Rename(d.ctx, from, to, userfs.Same)
	return d.reply(err)
}

// Chmod implements afero.Fs. The library passes the client's octal number as it is.
func (d *driver) Chmod(name string, mode os.FileMode) error {
	if mode > os.FileMode(fabric.ModeAll) {
		return d.reply(fabric.Invalid)
	}
	return d.reply(d.fs.SetAttr(d.ctx, name, fabric.SetAttr{Set: fabric.SetMode, Mode: uint16(mode)}))
}

// Chtimes implements afero.Fs.
func (d *driver) Chtimes(name string, _, mtime time.Time) error {
	if !time.Unix(0, mtime.UnixNano()).Equal(mtime) {
		return d.reply(userfs.Refusal(fabric.Invalid, "the time must be in the years 1678 to 2261"))
	}
	return d.reply(d.fs.SetAttr(d.ctx, name, fabric.SetAttr{Set: fabric.SetMtime, Mtime: fabric.Time(mtime.UnixNano())}))
}

// GetAvailableSpace implements ftpserver.ClientDriverExtensionAvailableSpace.
func (d *driver) GetAvailableSpace(name string) (int64, error) {
	u, err := d.fs.Usage(d.ctx, name)
	return u.FreeBytes, d.reply(err)
}

// Chown is refused, because the library turns every name, and a missing group, into root.
func (d *driver) Chown(string, int, int) error { return d.reply(fabric.Unsupported) }

// Create is not used: the library calls GetHandle instead.
func (d *driver) Create(string) (afero.File, error) { return nil, d.reply(fabric.Unsupported) }

// Open is not used: the library calls ReadDir instead.
func (d *driver) Open(string) (afero.File, error) { return nil, d.reply(fabric.Unsupported) }

// OpenFile is not used: the library calls GetHandle instead.
func (d *driver) OpenFile(string, int, os.FileMode) (afero.File, error) {
	return nil, d.reply(fabric.Unsupported)
}
