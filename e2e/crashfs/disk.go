// Package crashfs is a disk for real processes whose power a test can cut: a FUSE file system in memory that
// keeps apart what was written and what was synced.
//
// It promises what POSIX does and no more. fsync of a file makes its bytes and size durable, fsync of a
// directory its names. A cut keeps of each file's unsynced blocks some, in no order, and of each directory's
// unsynced changes those up to some point.
package crashfs

import (
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
)

// block is the unit in which writes are torn, in bytes.
const block = 4096

// Disk is one mounted file system. Its methods must not overlap.
type Disk struct {
	// Full makes it answer ENOSPC to writes that need a new block.
	Full atomic.Bool
	// Hinder, if set, comes before each write and fsync. It may wait, and returns the call's error or 0.
	Hinder atomic.Pointer[func(fsync bool) syscall.Errno]

	dir string

	mu     sync.Mutex // guards all inodes
	root   *inode
	number uint64 // of the last inode made
}

// inode is a file, a directory or a socket.
type inode struct {
	number uint64
	mode   uint32
	// linked counts the hard links ever made. With too low a link count, the kernel takes a file for removed.
	linked uint32

	size, syncedSize int64
	// blocks are as read now; synced has those that differ on the disk, nil for a hole. Neither is written in place.
	blocks, synced map[int64][]byte

	// names has the directory as it was synced, and as it was after each change since.
	names []map[string]*inode
}

// Mount mounts an empty disk on dir. It needs root.
func Mount(dir string) (*Disk, error) {
	d := &Disk{dir: dir}
	d.root = d.newInode(syscall.S_IFDIR | 0o700)
	return d, d.mount()
}

func (d *Disk) mount() error {
	keep := time.Hour // nothing changes but through this mount
	_, err := fs.Mount(d.dir, &node{disk: d, inode: d.root}, &fs.Options{
		EntryTimeout: &keep, AttrTimeout: &keep,
		Name: "crashfs", DirectMountStrict: true, DisableXAttrs: true, MaxWrite: 1 << 20,
	})
	return err
}

func (d *Disk) hinder(fsync bool) syscall.Errno {
	if hinder := d.Hinder.Load(); hinder != nil {
		return (*hinder)(fsync)
	}
	return 0
}

// Unmount takes the disk away.
func (d *Disk) Unmount() error { return syscall.Unmount(d.dir, syscall.MNT_FORCE|syscall.MNT_DETACH) }

// Cut is a loss of power: the disk is mounted anew with what chance leaves of all that was not synced. Kill its
// users first. Inodes have other numbers afterwards.
func (d *Disk) Cut(chance *rand.Rand) error {
	if err := d.Unmount(); err != nil {
		return err
	}
	d.mu.Lock()
	d.root = d.survivor(d.root, chance, map[*inode]*inode{})
	d.mu.Unlock()
	return d.mount()
}

// survivor is what a cut leaves of an inode and all below it.
func (d *Disk) survivor(old *inode, chance *rand.Rand, done map[*inode]*inode) *inode {
	if done[old] != nil {
		return done[old]
	}
	n := d.newInode(old.mode)
	done[old] = n
	n.blocks, n.size = maps.Clone(old.blocks), max(old.size, old.syncedSize)
	lost := []float64{0, 0.5, 1}[chance.IntN(3)]
	for _, i := range slices.Sorted(maps.Keys(old.synced)) {
		if chance.Float64() < lost {
			n.blocks[i] = old.synced[i]
		}
	}
	if chance.Float64() < lost {
		n.truncate(old.syncedSize)
	} else {
		n.truncate(old.size)
	}
	n.sync()
	names := old.names[chance.IntN(len(old.names))]
	for _, name := range slices.Sorted(maps.Keys(names)) {
		n.names[0][name] = d.survivor(names[name], chance, done)
	}
	return n
}

func (d *Disk) newInode(mode uint32) *inode {
	d.number++
	return &inode{number: d.number, mode: mode, blocks: map[int64][]byte{}, synced: map[int64][]byte{}, names: []map[string]*inode{{}}}
}

func (n *inode) entries() map[string]*inode { return n.names[len(n.names)-1] }

// change begins one change of a directory, and gives the entries to make it in.
func (n *inode) change() map[string]*inode {
	n.names = append(n.names, maps.Clone(n.entries()))
	return n.entries()
}

// replace gives a block that may be written, with the content that it has.
func (n *inode) replace(i int64) []byte {
	if _, ok := n.synced[i]; !ok {
		n.synced[i] = n.blocks[i]
	}
	p := make([]byte, block)
	copy(p, n.blocks[i])
	n.blocks[i] = p
	return p
}

func (n *inode) truncate(size int64) {
	for i := size / block; i*block < n.size; i++ {
		if n.blocks[i] != nil {
			clear(n.replace(i)[max(0, size-i*block):])
		}
	}
	n.size = size
}

func (n *inode) sync() {
	clear(n.synced)
	n.syncedSize, n.names = n.size, n.names[len(n.names)-1:]
}
