package nfs4client

import (
	"bytes"
	"errors"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"

	"github.com/spokefs/spokefs/e2e/harness"
)

func put(handle []byte) Op { return &v4.NfsArgop4_OP_PUTFH{Opputfh: v4.Putfh4args{Object: handle}} }

// At returns the operations that walk to a path of the export, and then the given ones.
func (c *Client) At(p string, then ...Op) []Op {
	ops := []Op{&v4.NfsArgop4_OP_PUTROOTFH{}}
	if c.root != nil {
		ops[0] = put(c.root)
	}
	for name := range strings.SplitSeq(p, "/") {
		if name != "" && name != "." {
			ops = append(ops, &v4.NfsArgop4_OP_LOOKUP{Oplookup: v4.Lookup4args{Objname: name}})
		}
	}
	return append(ops, then...)
}

func last[T any](res []v4.NfsResop4) T { return res[len(res)-1].(T) }

func handleIn(res []v4.NfsResop4) []byte {
	return last[*v4.NfsResop4_OP_GETFH](res).Opgetfh.(*v4.Getfh4res_NFS4_OK).Resok4.Object
}

// Handle looks a path up.
func (c *Client) Handle(p string) ([]byte, error) {
	res, err := c.Do(c.At(p, &v4.NfsArgop4_OP_GETFH{})...)
	if err != nil {
		return nil, err
	}
	return handleIn(res), nil
}

// Stat implements harness.Transfer.
func (c *Client) Stat(p string) (info harness.TransferInfo, err error) {
	const want = 1<<v4.FATTR4_TYPE | 1<<v4.FATTR4_SIZE | 1<<v4.FATTR4_OWNER | 1<<v4.FATTR4_OWNER_GROUP | 1<<v4.FATTR4_TIME_MODIFY
	res, err := c.Do(c.At(p, &v4.NfsArgop4_OP_GETATTR{Opgetattr: v4.Getattr4args{AttrRequest: []uint32{want % (1 << 32), want >> 32}}})...)
	if err != nil {
		return info, err
	}
	values := bytes.NewReader(last[*v4.NfsResop4_OP_GETATTR](res).Opgetattr.(*v4.Getattr4res_NFS4_OK).Resok4.ObjAttributes.AttrVals)
	kind, _, _ := v4.ReadFattr4Type(values) // an error shows at the last value
	size, _, _ := v4.ReadFattr4Size(values)
	owner, _, _ := v4.ReadFattr4Owner(values)
	group, _, _ := v4.ReadFattr4Owner(values)
	var at v4.Nfstime4
	_, err = at.ReadFrom(values)
	uid, errUID := strconv.Atoi(owner)
	gid, errGID := strconv.Atoi(group)
	info = harness.TransferInfo{
		Size: int64(size), ModTime: time.Unix(at.Seconds, int64(at.Nseconds)), IsDir: kind == v4.NF4DIR, UID: uid, GID: gid,
	}
	return info, errors.Join(err, errUID, errGID)
}

// List implements harness.Transfer.
func (c *Client) List(p string) (names []string, err error) {
	for args := (v4.Readdir4args{Maxcount: 4096}); ; {
		res, err := c.Do(c.At(p, &v4.NfsArgop4_OP_READDIR{Opreaddir: args})...)
		if err != nil {
			return nil, err
		}
		page := last[*v4.NfsResop4_OP_READDIR](res).Opreaddir.(*v4.Readdir4res_NFS4_OK).Resok4.Reply
		for e := page.Entries; e != nil; e = e.Nextentry {
			names = append(names, e.Name)
			args.Cookie = e.Cookie
		}
		if page.Eof {
			return names, nil
		}
	}
}

// MkdirOps returns the operations of Mkdir.
func (c *Client) MkdirOps(p string) []Op {
	return c.At(path.Dir(p), &v4.NfsArgop4_OP_CREATE{Opcreate: v4.Create4args{Objtype: &v4.Createtype4_NF4DIR{}, Objname: path.Base(p)}})
}

// Mkdir implements harness.Transfer.
func (c *Client) Mkdir(p string) error {
	_, err := c.Do(c.MkdirOps(p)...)
	return err
}

// Rename implements harness.Transfer.
func (c *Client) Rename(from, to string) error {
	rename := &v4.NfsArgop4_OP_RENAME{Oprename: v4.Rename4args{Oldname: path.Base(from), Newname: path.Base(to)}}
	_, err := c.Do(slices.Concat(c.At(path.Dir(from), &v4.NfsArgop4_OP_SAVEFH{}), c.At(path.Dir(to), rename))...)
	return err
}

// Remove implements harness.Transfer.
func (c *Client) Remove(p string) error {
	_, err := c.Do(c.At(path.Dir(p), &v4.NfsArgop4_OP_REMOVE{Opremove: v4.Remove4args{Target: path.Base(p)}})...)
	return err
}
