package nfsclient

import (
	"errors"
	"io"

	"github.com/willscott/go-nfs-client/nfs"
)

// File reads ranges of one file. NFSv3 keeps no open state, so there is nothing to close.
type File struct {
	path string
	file *nfs.File
}

// Open looks a file up.
func (c *Client) Open(p string) (*File, error) {
	f := &File{path: p}
	err := again(func() (err error) {
		f.file, err = c.fs.Open(p)
		return err
	})
	if err != nil {
		return nil, wrap("open", p, err)
	}
	return f, nil
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (total int, err error) {
	for total < len(p) {
		n := 0
		err := again(func() (err error) {
			n, err = f.file.ReadAt(p[total:min(len(p), total+chunk)], off+int64(total))
			return err
		})
		total += n
		switch {
		case errors.Is(err, io.EOF):
			return total, io.EOF
		case err != nil:
			return total, wrap("read", f.path, err)
		case n == 0:
			return total, wrap("read", f.path, io.ErrNoProgress)
		}
	}
	return total, nil
}
