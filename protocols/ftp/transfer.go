package ftp

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"os"
	"strings"

	ftpserver "github.com/fclairamb/ftpserverlib"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/internal/userfs"
)

// transfer is one download or upload. It implements ftpserver.FileTransfer.
type transfer struct {
	d        *driver
	file     *userfs.File
	offset   int64
	in       *bufio.Reader // of a download
	out      *bufio.Writer // of an upload
	truncate bool          // is due at the first write, so that an upload that never starts leaves the file whole
	cut      bool
}

// appender writes to the end of a file.
type appender struct{ *userfs.File }

func (a appender) Write(p []byte) (int, error) { return a.Append(p) }

// GetHandle implements ftpserver.ClientDriverExtentionFileTransfer. offset is that of REST.
func (d *driver) GetHandle(name string, flags int, offset int64) (_ ftpserver.FileTransfer, err error) {
	t := &transfer{d: d, offset: offset, truncate: flags&os.O_TRUNC != 0}
	d.conn.transferring.Lock()
	defer func() {
		if err != nil {
			d.conn.transferring.Unlock()
		}
	}()
	switch {
	case d.ctx.Err() != nil:
		err = d.ctx.Err()
	case flags == os.O_RDONLY:
		t.file, err = d.fs.OpenVersion(d.ctx, name)
	default:
		t.file, err = d.openForUpload(name, offset, t.truncate)
	}
	if err != nil {
		return nil, d.reply(err)
	}
	info, err := t.file.Stat()
	if err == nil && (offset < 0 || offset > info.Size()) {
		err = userfs.Refusal(fabric.Invalid, fmt.Sprintf("cannot resume at byte %d of a file of %d bytes", offset, info.Size()))
	}
	switch {
	case err != nil:
		t.file.Abandon()
		return nil, d.reply(err)
	case flags == os.O_RDONLY:
		t.in = bufio.NewReaderSize(io.NewSectionReader(t.file, offset, info.Size()-offset), userfs.BufferSize)
	case flags&os.O_APPEND != 0:
		t.out = bufio.NewWriterSize(appender{t.file}, userfs.BufferSize)
	default:
		t.out = bufio.NewWriterSize(io.NewOffsetWriter(t.file, offset), userfs.BufferSize)
	}
	t.truncate = t.truncate && info.Size() > 0
	return t, nil
}

// openForUpload never writes to the target of a link, because the client cannot see that the name is one.
func (d *driver) openForUpload(name string, offset int64, replaces bool) (*userfs.File, error) {
	if info, err := d.fs.Lstat(d.ctx, name); err == nil && info.Attr.Type == fabric.TypeSymlink {
		if !replaces || offset != 0 {
			return nil, userfs.Refusal(fabric.Invalid, "this is a symbolic link; an upload can replace it, but not continue it")
		}
		if _, _, err := d.fs.Put(d.ctx, name, strings.NewReader(""), fabric.Cond{Ino: info.Attr.Ino, Iver: info.Attr.Iver}); err != nil {
			return nil, err
		}
	}
	if offset != 0 {
		return d.fs.Open(d.ctx, name, os.O_WRONLY, 0)
	}
	return d.fs.Open(d.ctx, name, os.O_WRONLY|os.O_CREATE, userfs.FileMode)
}

// Seek implements io.Seeker. The library only repeats the offset of GetHandle.
func (t *transfer) Seek(offset int64, whence int) (int64, error) {
	if offset != t.offset || whence != io.SeekStart {
		return 0, t.d.reply(fabric.Unsupported)
	}
	return offset, nil
}

// Read implements io.Reader.
func (t *transfer) Read(p []byte) (int, error) {
	defer t.d.conn.Hold()()
	n, err := t.in.Read(p)
	if err == io.EOF {
		return n, err
	}
	return n, t.d.reply(err)
}

// Write implements io.Writer. The library also calls it for an empty file.
func (t *transfer) Write(p []byte) (int, error) {
	defer t.d.conn.Hold()()
	if t.truncate {
		if err := t.file.SetAttr(fabric.SetAttr{Set: fabric.SetSize}); err != nil {
			return 0, t.d.reply(err)
		}
		t.truncate = false
	}
	n, err := t.out.Write(p)
	return n, t.d.reply(err)
}

// TransferError implements ftpserver.FileTransferError.
func (t *transfer) TransferError(error) { t.cut = true }

// Close returns once a complete upload is durable. What has arrived of an interrupted one is kept, to be resumed.
func (t *transfer) Close() (err error) {
	defer t.d.conn.transferring.Unlock()
	defer t.d.conn.Hold()()
	if t.out != nil {
		err = t.out.Flush()
	}
	if t.cut || err != nil {
		return t.d.reply(cmp.Or(err, t.file.Abandon()))
	}
	return t.d.reply(t.file.Close())
}
