package bench

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/spokefs/spokefs/fabric/system"
)

// The procedures that tar needs beside those of a reader.
const (
	procSetAttr = 2
	procWrite   = 7
	procCreate  = 8
	procMkdir   = 9
)

// tarCalls measures nfs-unpack: the calls that a kernel client makes for tar, one at a time, with durable=spoke.
func (b *bench) tarCalls(ctx context.Context) error {
	c := condition{what: "time against nfs-ganesha", unit: "ratio", target: 1.3, most: true, peer: true, absent: noPeer}
	if _, err := exec.LookPath("ganesha.nfsd"); err == nil && b.cfg.Peers && b.home != nil {
		ours, theirs, err := b.unpackTimes(ctx, max(10, int(1000*b.cfg.Scale)))
		if err != nil {
			return err
		}
		b.say("per file: %.2f ms, and %.2f ms on nfs-ganesha", ours*1e3, theirs*1e3)
		c.absent, c.value = "", ours/theirs
	}
	b.report.figure(figure{id: nfsUnpack, what: "tar's six calls per file over NFS, with durable=spoke", conditions: []condition{c}})
	return nil
}

// unpackTimes returns the median seconds per file at a spoke and on nfs-ganesha.
func (b *bench) unpackTimes(ctx context.Context, files int) (ours, theirs float64, err error) {
	const name = portal + "-tar"
	local := filepath.Join(b.dir, "unpacked")
	err = errors.Join(os.Mkdir(local, 0o755), b.hub.admin.MakeDir(ctx, portal, "/unpacked"),
		b.hub.admin.SetPortal(ctx, system.Portal{
			Name: name, Namespace: portal, Path: "/unpacked", NoRootSquash: true, DurableAtSpoke: true,
		}))
	if err != nil {
		return 0, 0, err
	}
	n, err := b.spoke(ctx, b.home)
	if err != nil {
		return 0, 0, err
	}
	defer func() { err = errors.Join(err, b.retire(n)) }()
	spoke, err := dialNFS(ctx, b.home, n.endpoints["nfs"], n.endpoints["nfs"], "/"+name, 1)
	if err != nil {
		return 0, 0, err
	}
	defer spoke.close()
	peer, err := b.ganesha(ctx, local, "RW")
	if err != nil {
		return 0, 0, err
	}
	defer peer.node.stop()
	defer peer.r.close()
	var seconds [2][]float64
	for round := range rounds {
		for i, r := range []*nfsReader{spoke, peer.r} {
			took, err := r.unpack(ctx, fmt.Sprint("round", round), files)
			if err != nil {
				return 0, 0, err
			}
			seconds[i] = append(seconds[i], took.Seconds()/float64(files))
		}
	}
	return median(seconds[0]), median(seconds[1]), nil
}

// unpack makes a directory with files of up to 8 KiB, and then reads them back. It returns how long making them took.
func (r *nfsReader) unpack(ctx context.Context, dir string, files int) (time.Duration, error) {
	random, contents := rand.NewChaCha8([32]byte{17}), make([][]byte, files)
	for i := range contents {
		contents[i] = make([]byte, 1+random.Uint64()%(8<<10))
		random.Read(contents[i])
	}
	c, began := <-r.idle, time.Now()
	parent, err := c.create(procMkdir, c.dirs.handles["."], dir, 1, 0o755, 0, 0, 0, 0, 0)
	for i := 0; i < files && err == nil; i++ {
		err = c.extract(parent, fmt.Sprint("f", i), contents[i])
	}
	took := time.Since(began)
	r.idle <- c
	for i, buf := 0, make([]byte, 1<<20); i < files && err == nil; i++ {
		f, n := &file{path: fmt.Sprint(dir, "/f", i)}, 0
		if n, err = r.read(ctx, f, buf); err == nil && !bytes.Equal(buf[:n], contents[i]) {
			err = fmt.Errorf("%s is not what was written", f.path)
		}
	}
	return took, err
}

// extract makes one file as tar does: it looks the name up, creates and writes the file, and sets its time, owner and mode.
func (c *nfsConn) extract(dir []byte, name string, data []byte) error {
	const guarded, fileSync, clientTime = 1, 2, 2
	c.begin(programNFS, procLookup)
	c.opaque(dir)
	c.opaque([]byte(name))
	if _, err := c.handle(); !errors.Is(err, os.ErrNotExist) {
		return fmt.Errorf("lookup of a new name: %v", err)
	}
	h, err := c.create(procCreate, dir, name, guarded, 1, 0o600, 0, 0, 0, 0, 0)
	if err != nil {
		return err
	}
	c.begin(programNFS, procWrite)
	c.opaque(h)
	c.words(0, 0, uint32(len(data)), fileSync)
	c.opaque(data)
	err = c.call()
	for _, attributes := range [][]uint32{{0, 0, 0, 0, 0, clientTime, 1e9, 0}, {0, 1, 1000, 1, 1000, 0, 0, 0}, {1, 0o644, 0, 0, 0, 0, 0}} {
		if err == nil {
			c.begin(programNFS, procSetAttr)
			c.opaque(h)
			c.words(append(attributes, 0)...) // no guard
			err = c.call()
		}
	}
	return err
}

// create makes a file or a directory, and returns its handle.
func (c *nfsConn) create(proc uint32, dir []byte, name string, how ...uint32) ([]byte, error) {
	c.begin(programNFS, proc)
	c.opaque(dir)
	c.opaque([]byte(name))
	c.words(how...)
	r, err := c.exchange()
	if err != nil {
		return nil, err
	}
	if r.word() == 0 {
		return nil, errors.New("nfs: the reply has no handle")
	}
	return r.handle()
}

// call makes a call whose status is all that matters.
func (c *nfsConn) call() error {
	r, err := c.exchange()
	if err != nil {
		return err
	}
	return r.end()
}

func (c *nfsConn) words(all ...uint32) {
	for _, w := range all {
		c.out = binary.BigEndian.AppendUint32(c.out, w)
	}
}
