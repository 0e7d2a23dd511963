package sim

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/spokefs/spokefs/fabric"
)

// The tree all clients work in: files that are written whole, directories of four names, objects that are
// replaced whole, and a log that all append to.
const (
	objects   = 2
	namesEach = 4
)

var sizes = []int{600, 20 << 10, 70 << 10} // inline, one chunk, more

// file is one that is written in place.
type file struct {
	ino  fabric.Ino
	size int
}

// fill gives the bytes of a version of a file: a function of inode, offset and version, so that whoever
// reads them knows whether they belong together.
func fill(ino fabric.Ino, v uint32, size int) []byte {
	p := make([]byte, size)
	for i := 0; i+8 <= size; i += 8 {
		binary.LittleEndian.PutUint64(p[i:], uint64(v)^uint64(ino)<<32^uint64(i)*0x9e3779b97f4a7c15)
	}
	return p
}

// versionOf is the reverse; false if the bytes are of no version, or of several.
func versionOf(ino fabric.Ino, p []byte) (uint32, bool) {
	if len(p) == 0 {
		return 0, true
	}
	v := uint32(binary.LittleEndian.Uint64(p) ^ uint64(ino)<<32)
	return v, slices.Equal(p, fill(ino, v, len(p)))
}

// manner is whose ways a client has.
type manner uint8

const (
	likeFUSE manner = iota // through a kernel that keeps pages and attributes
	likeNFS                // by handles, keeps nothing, writes again when the verifier has changed
	likeS3                 // whole objects
)

// client is one process that works at one node, one operation at a time.
type client struct {
	w      *world
	number int
	node   *node
	manner manner
	rng    *rand.Rand
	next   uint32 // version
	kernel *kernel
	ctimes map[fabric.Ino]seenTime

	lossBefore loss // when its present operation began
}

type seenTime struct {
	ctime fabric.Time
	loss  loss
}

func newClient(w *world, number int) *client {
	c := &client{w: w, number: number, node: w.nodes[number%len(w.nodes)], manner: manner(number / len(w.nodes) % 2),
		rng: w.chance.of("client", number), ctimes: map[fabric.Ino]seenTime{}}
	if number >= 100 {
		c.manner, c.node = likeFUSE, w.nodes[number-100]
	}
	return c
}

// version gives one that nobody else writes.
func (c *client) version() uint32 {
	c.next++
	return uint32(c.number)<<16 | c.next
}

// furnish makes what the clients work on.
func (w *world) furnish() (err error) {
	fs := w.nodes[0].running(w.ctx).portal.As(fabric.Root())
	for i, size := range sizes {
		f := file{size: size}
		if f.ino, err = w.furnished(fs, fmt.Sprint("file", i), fabric.TypeFile); err != nil {
			return err
		}
		w.files = append(w.files, f)
	}
	if w.log.ino, err = w.furnished(fs, "log", fabric.TypeFile); err != nil {
		return err
	}
	for i := range w.dirs {
		if w.dirs[i], err = w.furnished(fs, fmt.Sprint("dir", i), fabric.TypeDir); err != nil {
			return err
		}
	}
	return nil
}

// furnished makes one name. The session may be lost meanwhile, and then it may be there or not.
func (w *world) furnished(fs fabric.FS, name string, t fabric.Type) (fabric.Ino, error) {
	mode := uint16(0o666)
	if t == fabric.TypeDir {
		mode = 0o777
	}
	for {
		a, _, err := fs.Make(w.ctx, fabric.RootIno, name, fabric.NodeSpec{Type: t, Mode: mode})
		if fabric.CodeOf(err) == fabric.Exist {
			a, err = fs.Lookup(w.ctx, fabric.RootIno, name)
		}
		if c := fabric.CodeOf(err); c != fabric.Fenced && c != fabric.Unknown {
			return a.Ino, err
		}
	}
}

// at gives the file system of the client as its node is now; ctx ends with the process.
func (c *client) at() (*process, fabric.FS) {
	end := origin{client: c}.begin("mount", 0) // a client hangs while its node is down
	p := c.node.running(c.w.ctx)
	end(new(error))
	if p == nil {
		return nil, nil
	}
	c.lossBefore = c.node.loss()
	who := fabric.Cred{Commit: c.commit()}
	if c.manner == likeFUSE {
		if c.kernel == nil || c.kernel.p != p {
			c.kernel = newKernel(p)
		}
		who.From = c.kernel.from
	}
	return p, timedFS{p.portal.As(who), origin{c, p}}
}

// begin notes that an operation starts; the event goes into the history at once, for who looks for a
// hang.
func (c *client) begin(key string, in input) *event {
	e := &event{key: key, client: c.number, node: c.node.i, loss: c.node.loss(), in: in, start: time.Since(c.w.start)}
	e.deferred = in.verb.changesNames() && (c.commit() == fabric.CommitSync || c.w.writeBack == durableAtSpoke)
	c.w.add(e)
	return e
}

// done notes how it ended. Answers of a process that has died did not reach anybody.
func (c *client) done(p *process, e *event, out output, err error) {
	e.lossAtEnd = c.node.loss()
	if p.spoke.Status().Steps == 0 {
		now := time.Since(c.w.start)
		defer c.namesDurable(p, now, e.loss)
	}
	c.w.history.mu.Lock()
	defer c.w.history.mu.Unlock()
	e.end, e.out = time.Since(c.w.start), out
	if err == nil && c.manner == likeNFS && e.loss == e.lossAtEnd {
		e.deferred = false
	}
	e.out.code = code(err)
	switch e.out.code {
	case fabric.OK, fabric.Exist, fabric.NotExist:
	case fabric.Stale: // an object without a name goes with its session
		e.open = e.in.verb == write && e.loss != e.lossAtEnd
	default:
		e.open = true
	}
	e.open = e.open || p.ctx.Err() != nil
	c.w.chance.happened("client", c.number, e.key, e.in, e.out, e.open)
}

// think is the time until the next operation: many come in a row, and some follow on each other's heels.
func (c *client) think() time.Duration {
	return between(c.rng, time.Millisecond, []time.Duration{20 * time.Millisecond, 200 * time.Millisecond, 4 * time.Second}[c.rng.IntN(3)])
}

// act does something.
func (c *client) act() {
	p, fs := c.at()
	if p == nil {
		return
	}
	f := c.w.files[c.rng.IntN(len(c.w.files))]
	switch x := c.rng.IntN(20); {
	case x < 4:
		c.write(p, fs, f, c.rng.IntN(3) > 0)
	case x < 8:
		c.read(p, fs, f)
	case x < 9:
		c.mode(p, fs, f)
	case x < 10:
		c.append(p, fs)
	case x < 12:
		c.object(p, fs, c.rng.IntN(objects))
	case x >= 16 && c.w.writeBack != dataOnly:
		c.burst(p, fs)
	default:
		c.names(p, fs, c.rng.IntN(len(c.w.dirs)))
	}
}

// write writes a file whole, and mostly syncs it. An NFS client writes again when the verifier has
// changed until its COMMIT.
func (c *client) write(p *process, fs fabric.FS, f file, sync bool) {
	v := c.version()
	e := c.begin(fmt.Sprintf("file %d", f.size), input{verb: write, v: v})
	synced := false
	err := func() error {
		h, err := fs.Open(p.ctx, f.ino, fabric.OpenWrite)
		if err != nil {
			return err
		}
		defer h.Close(p.ctx)
		for {
			before := p.portal.Verifier()
			_, _, err := h.WriteAt(p.ctx, fill(f.ino, v, f.size), 0)
			if c.kernel != nil {
				c.kernel.wrote(f.ino)
			}
			if err != nil || !sync {
				return err
			}
			if err := h.Sync(p.ctx); err != nil {
				return err
			}
			if c.manner != likeNFS || before == p.portal.Verifier() {
				synced = true
				return nil
			}
			// The first one may have been seen, and written over, before the second.
			c.done(p, e, output{}, fabric.Unavailable)
			e = c.begin(e.key, e.in)
		}
	}()
	c.done(p, e, output{}, err)
	e.synced = synced && !e.open
}

// read reads a file whole.
func (c *client) read(p *process, fs fabric.FS, f file) {
	e := c.begin(fmt.Sprintf("file %d", f.size), input{verb: read})
	v, err := c.content(p, fs, f.ino, fabric.OpenRead)
	c.done(p, e, output{v: v}, err)
	if e.open {
		c.forget(e)
	}
}

// forget takes a read without an answer out of the history: it says nothing.
func (c *client) forget(e *event) {
	c.w.history.mu.Lock()
	defer c.w.history.mu.Unlock()
	c.w.events = slices.DeleteFunc(c.w.events, func(x *event) bool { return x == e })
}

// content is the version of a file's content.
func (c *client) content(p *process, fs fabric.FS, ino fabric.Ino, m fabric.OpenMode) (uint32, error) {
	h, err := fs.Open(p.ctx, ino, m)
	if err != nil {
		return 0, err
	}
	defer h.Close(p.ctx)
	var data []byte
	size := 128 << 10
	if c.manner == likeFUSE && m == fabric.OpenRead {
		a, err := c.kernel.attr(p.ctx, fs, ino)
		if err != nil {
			return 0, err
		}
		data, err = c.kernel.read(p.ctx, fs, h, size, a.Fresh == 0)
		if err != nil {
			return 0, err
		}
	} else {
		data = make([]byte, size)
		n, err := h.ReadAt(p.ctx, data, 0)
		if err != nil {
			return 0, err
		}
		data = data[:n]
	}
	v, ok := versionOf(ino, data)
	if !ok && p.ctx.Err() == nil {
		c.w.fail("client %d at %s read bytes of no version from inode %#x, %d of them", c.number, c.node.name, uint64(ino), len(data))
	}
	return v, nil
}

// mode sets or gets a file's mode bits, which are a register too.
func (c *client) mode(p *process, fs fabric.FS, f file) {
	key := fmt.Sprintf("mode %d", f.size)
	if c.rng.IntN(2) == 0 {
		v := uint32(c.rng.IntN(0o200)) | 0o600
		e := c.begin(key, input{verb: write, v: v})
		_, err := fs.SetAttr(p.ctx, f.ino, fabric.SetAttr{Set: fabric.SetMode, Mode: uint16(v)})
		if c.kernel != nil {
			c.kernel.wrote(f.ino)
		}
		c.done(p, e, output{}, err)
		e.synced = !e.open
		return
	}
	e := c.begin(key, input{verb: read})
	a, err := c.stat(p, fs, f.ino)
	c.done(p, e, output{v: uint32(a.Mode)}, err)
	if e.open || a.Mode == 0o666 {
		c.forget(e)
	}
}

// stat gets an inode's attributes and checks that its ctime never goes back for this client.
func (c *client) stat(p *process, fs fabric.FS, ino fabric.Ino) (a fabric.Attr, err error) {
	l := c.node.loss()
	if c.manner == likeFUSE {
		a, err = c.kernel.attr(p.ctx, fs, ino)
	} else {
		a, err = fs.Stat(p.ctx, ino)
	}
	if err != nil || p.ctx.Err() != nil {
		return a, errors.Join(err, p.ctx.Err())
	}
	if old := c.ctimes[ino]; old.loss == l && a.Ctime < old.ctime {
		c.w.fail("client %d at %s saw the ctime of inode %#x go back by %v", c.number, c.node.name, uint64(ino), time.Duration(old.ctime-a.Ctime))
	}
	c.ctimes[ino] = seenTime{a.Ctime, l}
	return a, nil
}

// object puts or gets an object whole: it is made without a name, synced, and bound.
func (c *client) object(p *process, fs fabric.FS, i int) {
	key := fmt.Sprint("object ", i)
	name := fmt.Sprint("object", i)
	if c.rng.IntN(2) == 0 {
		e := c.begin(key, input{verb: write, v: c.version()})
		err := c.put(p.ctx, fs, name, e.in.v, sizes[c.rng.IntN(len(sizes))])
		c.done(p, e, output{}, err)
		e.synced = !e.open
		return
	}
	e := c.begin(key, input{verb: read})
	var v uint32
	a, err := fs.Lookup(p.ctx, fabric.RootIno, name)
	if err == nil {
		v, err = c.content(p, fs, a.Ino, fabric.OpenRead|fabric.OpenFixed)
	}
	if fabric.CodeOf(err) == fabric.NotExist {
		err = nil
	}
	c.done(p, e, output{v: v}, err)
	if e.open || e.out.code == fabric.Stale { // replaced between the two
		c.forget(e)
	}
}

func (c *client) put(ctx context.Context, fs fabric.FS, name string, v uint32, size int) error {
	a, _, err := fs.Make(ctx, fabric.RootIno, "", fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
	if err != nil {
		return err
	}
	h, err := fs.Open(ctx, a.Ino, fabric.OpenWrite)
	if err == nil {
		_, _, err = h.WriteAt(ctx, fill(a.Ino, v, size), 0)
		err = errors.Join(err, h.Sync(ctx))
		err = errors.Join(err, h.Close(ctx))
	}
	if err != nil {
		return errors.Join(err, fs.Discard(ctx, a.Ino))
	}
	_, _, err = fs.Replace(ctx, a.Ino, fabric.RootIno, name, fabric.Cond{})
	return err
}

// appended is the log that all append to.
type appended struct {
	ino fabric.Ino
	mu  sync.Mutex      // guards all
	all map[uint64]bool // record -> synced
}

// checkLogSize checks that a client that appends at the size that it is told, as NFS clients do, overwrites no synced record.
func (c *client) checkLogSize(p *process, fs fabric.FS) {
	var least int64
	c.w.log.mu.Lock()
	for _, synced := range c.w.log.all {
		if synced {
			least += 8
		}
	}
	c.w.log.mu.Unlock()
	if a, err := fs.Stat(p.ctx, c.w.log.ino); err == nil && p.ctx.Err() == nil && a.Size < least {
		c.w.fail("client %d at %s was told that the log has %d bytes, after %d were synced", c.number, c.node.name, a.Size, least)
	}
}

func (c *client) append(p *process, fs fabric.FS) {
	record := uint64(c.version())<<32 | uint64(c.rng.Uint32())
	e := c.begin("log", input{verb: write, v: uint32(record >> 32)})
	c.checkLogSize(p, fs)
	h, err := fs.Open(p.ctx, c.w.log.ino, fabric.OpenWrite)
	if err == nil {
		_, _, err = h.Append(p.ctx, binary.LittleEndian.AppendUint64(nil, record))
		if err == nil {
			err = h.Sync(p.ctx)
		}
		err = errors.Join(err, h.Close(p.ctx))
	}
	c.done(p, e, output{}, err)
	c.forget(e)
	c.w.log.mu.Lock()
	defer c.w.log.mu.Unlock()
	if c.w.log.all == nil {
		c.w.log.all = map[uint64]bool{}
	}
	c.w.log.all[record] = !e.open
}

// names changes or looks at the names of a directory. A file's group tells which it is.
func (c *client) names(p *process, fs fabric.FS, d int) {
	dir, key := c.w.dirs[d], fmt.Sprint("dir", d)
	a, b := uint8(c.rng.IntN(namesEach)), uint8(c.rng.IntN(namesEach))
	name := func(i uint8) string { return fmt.Sprint("n", i) }
	switch x := c.rng.IntN(12); {
	case x < 3:
		e := c.begin(key, input{verb: create, v: c.version(), name: a})
		who := fabric.Cred{GID: e.in.v, Commit: c.commit()}
		if c.kernel != nil {
			who.From = c.kernel.from
		}
		_, _, err := timedFS{p.portal.As(who), origin{c, p}}.Make(p.ctx, dir, name(a), fabric.NodeSpec{Type: fabric.TypeFile, Mode: 0o666})
		c.done(p, e, output{}, err)
	case x < 7:
		e := c.begin(key, input{verb: lookup, name: a})
		at, err := fs.Lookup(p.ctx, dir, name(a))
		c.done(p, e, output{v: at.GID, links: at.Nlink}, err)
		if e.open {
			c.forget(e)
		}
	case x < 8:
		e := c.begin(key, input{verb: list})
		var names uint8
		var failed error
		for entry, err := range fs.ReadDir(p.ctx, dir, fabric.Pos{}) {
			if err != nil {
				failed = err
				break
			}
			names |= 1 << (entry.Name[1] - '0')
		}
		c.done(p, e, output{names: names}, failed)
		if e.open {
			c.forget(e)
		}
	case x < 10:
		e := c.begin(key, input{verb: unlink, name: a})
		_, err := fs.Remove(p.ctx, dir, name(a), fabric.RemoveFile, fabric.Cond{})
		c.done(p, e, output{}, err)
	case x < 11 && a != b:
		e := c.begin(key, input{verb: rename, name: a, other: b})
		_, _, err := fs.Rename(p.ctx, dir, name(a), dir, name(b), fabric.RenameReplace)
		c.done(p, e, output{}, err)
	default:
		at, err := fs.Lookup(p.ctx, dir, name(a))
		if err != nil || p.ctx.Err() != nil {
			return
		}
		e := c.begin(key, input{verb: link, v: at.GID, other: b})
		_, _, err = fs.Link(p.ctx, at.Ino, dir, name(b))
		c.done(p, e, output{}, err)
	}
}
