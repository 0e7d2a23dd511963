package nfs4client

import (
	"cmp"
	"crypto/rand"
	"io"
	"math"
	"path"

	v4 "github.com/buildbarn/go-xdr/pkg/protocols/nfsv4"
)

// What an open may do, or deny to others.
const (
	Read  = v4.OPEN4_SHARE_ACCESS_READ
	Write = v4.OPEN4_SHARE_ACCESS_WRITE
)

// chunk is the most that one READ or WRITE carries, bytes.
const chunk = 1 << 20

// File is an open file. It has an owner of its own, for the open and for its locks.
type File struct {
	// Delegation is the one that came with the open, or nil.
	Delegation *v4.Stateid4

	c      *Client
	args   v4.Open4args
	handle []byte
	state  v4.Stateid4
}

// Open opens a file that exists.
func (c *Client) Open(p string, access, deny uint32) (*File, error) {
	return c.open(p, v4.Open4args{ShareAccess: access, ShareDeny: deny, Openhow: &v4.Openflag4_default{}})
}

// Create makes or truncates a file, and opens it for writing.
func (c *Client) Create(p string) (*File, error) {
	empty := v4.Fattr4{Attrmask: []uint32{1 << v4.FATTR4_SIZE}, AttrVals: make([]byte, 8)}
	how := &v4.Openflag4_OPEN4_CREATE{How: &v4.Createhow4_UNCHECKED4{Createattrs: empty}}
	return c.open(p, v4.Open4args{ShareAccess: Write, Openhow: how})
}

func (c *Client) open(p string, args v4.Open4args) (*File, error) {
	args.Owner = v4.StateOwner4{Clientid: c.id, Owner: []byte(rand.Text())}
	args.Claim = &v4.OpenClaim4_CLAIM_NULL{File: path.Base(p)}
	f := &File{c: c, args: args}
	return f, f.open(c.At(path.Dir(p))...)
}

// Reclaim opens the file again in a new session.
func (f *File) Reclaim() error {
	f.args.Openhow = &v4.Openflag4_default{}
	f.args.Claim = &v4.OpenClaim4_CLAIM_PREVIOUS{}
	return f.open(put(f.handle))
}

func (f *File) open(at ...Op) error {
	res, err := f.c.Do(append(at, &v4.NfsArgop4_OP_OPEN{Opopen: f.args}, &v4.NfsArgop4_OP_GETFH{})...)
	if err != nil {
		return err
	}
	opened := res[len(at)].(*v4.NfsResop4_OP_OPEN).Opopen.(*v4.Open4res_NFS4_OK).Resok4
	f.handle = handleIn(res)
	f.state = opened.Stateid
	if d, ok := opened.Delegation.(*v4.OpenDelegation4_OPEN_DELEGATE_READ); ok {
		f.Delegation = &d.Read.Stateid
	}
	return nil
}

// Do runs an operation on the file.
func (f *File) Do(op Op) error {
	_, err := f.c.Do(put(f.handle), op)
	return err
}

// ReadAt implements io.ReaderAt.
func (f *File) ReadAt(p []byte, off int64) (n int, err error) {
	for n < len(p) {
		args := v4.Read4args{Stateid: f.state, Offset: uint64(off) + uint64(n), Count: uint32(min(len(p)-n, chunk))}
		res, err := f.c.Do(put(f.handle), &v4.NfsArgop4_OP_READ{Opread: args})
		if err != nil {
			return n, err
		}
		got := last[*v4.NfsResop4_OP_READ](res).Opread.(*v4.Read4res_NFS4_OK).Resok4
		if n += copy(p[n:], got.Data); got.Eof && n < len(p) {
			return n, io.EOF
		}
	}
	return n, nil
}

// Overwrite writes p at the start of the file, durably.
func (f *File) Overwrite(p []byte) error {
	for off := 0; off < len(p); off += chunk {
		args := v4.Write4args{Stateid: f.state, Offset: uint64(off), Stable: v4.FILE_SYNC4, Data: p[off:min(off+chunk, len(p))]}
		if err := f.Do(&v4.NfsArgop4_OP_WRITE{Opwrite: args}); err != nil {
			return err
		}
	}
	return nil
}

// Lock asks once for an exclusive lock on the whole file.
func (f *File) Lock(reclaim bool) error {
	locker := &v4.Locker4_TRUE{OpenOwner: v4.OpenToLockOwner4{OpenStateid: f.state, LockOwner: f.args.Owner}}
	args := v4.Lock4args{Locktype: v4.WRITE_LT, Reclaim: reclaim, Length: math.MaxUint64, Locker: locker}
	return f.Do(&v4.NfsArgop4_OP_LOCK{Oplock: args})
}

// Close ends the open and its locks.
func (f *File) Close() error {
	return f.Do(&v4.NfsArgop4_OP_CLOSE{Opclose: v4.Close4args{OpenStateid: f.state}})
}

// Put implements harness.Transfer.
func (c *Client) Put(p string, content []byte) error {
	f, err := c.Create(p)
	if err != nil {
		return err
	}
	return cmp.Or(f.Overwrite(content), f.Close())
}

// Get implements harness.Transfer.
func (c *Client) Get(p string) ([]byte, error) {
	f, err := c.Open(p, Read, 0)
	if err != nil {
		return nil, err
	}
	content, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	return content, cmp.Or(err, f.Close())
}
