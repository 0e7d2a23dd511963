package mounts

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
)

// Origin is what a mount says about itself. docs/internals/formats/plan.md describes the file that has it.
type Origin struct {
	Namespace uint64 // its ID, which no other hub has
	// Displaced means that the portal's path now leads to another directory than the mount shows.
	Displaced bool
}

// ErrNoOrigin means that the mount's node has not answered in time.
var ErrNoOrigin = errors.New("the mount does not say which hub it belongs to")

// AskOrigin asks the node that serves the mount. A request that hangs is left behind when ctx ends.
func (p Place) AskOrigin(ctx context.Context) (Origin, error) {
	type answer struct {
		origin Origin
		err    error
	}
	answered := make(chan answer, 1)
	go func() {
		origin, err := p.readOrigin()
		answered <- answer{origin, err}
	}()
	select {
	case a := <-answered:
		return a.origin, a.err
	case <-ctx.Done():
		return Origin{}, ErrNoOrigin
	}
}

// maxOrigin bounds what is read of the file, in bytes.
const maxOrigin = 4096

func (p Place) readOrigin() (Origin, error) {
	var id [16]byte // a new name, so that the kernel's cache cannot answer
	rand.Read(id[:])
	file, err := os.Open(filepath.Join(p.Top, fmt.Sprintf(".spokefs-origin-%x", id)))
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) { // the latter if one file is bound into a container
		return Origin{}, ErrNoOrigin
	}
	if err != nil {
		return Origin{}, errors.Unwrap(err) // the file's name would only confuse
	}
	defer file.Close()
	var said struct{ Namespace, Root string }
	if err := json.NewDecoder(io.LimitReader(file, maxOrigin)).Decode(&said); err != nil {
		return Origin{}, err
	}
	namespace, badNamespace := strconv.ParseUint(said.Namespace, 16, 64)
	root, badRoot := strconv.ParseUint(said.Root, 16, 64)
	var top syscall.Stat_t
	if err := errors.Join(badNamespace, badRoot, syscall.Stat(p.Top, &top)); err != nil {
		return Origin{}, err
	}
	return Origin{Namespace: namespace, Displaced: root == 0 || p.Whole && top.Ino != root}, nil
}
