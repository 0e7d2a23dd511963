package nfsclient

import (
	"io"

	"github.com/willscott/go-nfs-client/nfs"
	"github.com/willscott/go-nfs-client/nfs/rpc"
	"github.com/willscott/go-nfs-client/nfs/xdr"
)

// ReadHandle copies the content of a listed file to w. Like a kernel client, it does not look the path up again.
func (c *Client) ReadHandle(handle string, w io.Writer) error {
	type args struct {
		rpc.Header
		Handle []byte
		Offset uint64
		Count  uint32
	}
	for off := uint64(0); ; {
		var res io.Reader
		err := again(func() (err error) {
			res, err = c.call(nfs.NFSProc3Read, func(h rpc.Header) any { return &args{h, []byte(handle), off, chunk} })
			return err
		})
		if err != nil {
			return err
		}
		var head struct {
			Attr               nfs.PostOpAttr
			Count, EOF, Length uint32
		}
		if err := xdr.Read(res, &head); err != nil {
			return err
		}
		if _, err := io.CopyN(w, res, int64(head.Length)); err != nil || head.EOF != 0 {
			return err
		}
		if head.Length == 0 {
			return io.ErrNoProgress
		}
		off += uint64(head.Length)
	}
}
