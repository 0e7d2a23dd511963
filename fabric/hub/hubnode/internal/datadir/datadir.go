// Package datadir reads and edits a hub node's data directory, for the hub, a restore and a standby.
package datadir

import (
	"encoding/binary"
	"fmt"
	"path"
	"strconv"

	"github.com/spokefs/spokefs/fabric/access/audit"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/host"
	"github.com/spokefs/spokefs/fabric/identity"
	"github.com/spokefs/spokefs/storage/backup"
	"github.com/spokefs/spokefs/storage/disk"
)

// CacheDir is where in its data directory a hub node caches blobs from the bucket.
const CacheDir = "bucket-cache"

// AuthorityDir has the hub's certificate authority.
const AuthorityDir = "ca"

// TermFile has the highest Raft term of the hub that a standby has replaced. Sessions that go on expect higher ones.
const TermFile = "term"

// StandbyFile makes a data directory that of a standby (docs/internals/formats/replica.md).
const StandbyFile = "standby"

// GenerationFile has the generation of a data directory.
const GenerationFile = "generation"

// WriteNumber replaces a file with one that has a number.
func WriteNumber(dir disk.Dir, name string, n uint64) error {
	return disk.WriteFile(dir, name, strconv.AppendUint(nil, n, 10))
}

// ReadNumber returns 0 if there is no such file.
func ReadNumber(dir disk.Dir, name string) (uint64, error) {
	p, err := disk.ReadFile(dir, name)
	if err != nil || len(p) == 0 {
		return 0, err
	}
	return strconv.ParseUint(string(p), 10, 64)
}

// Sub opens the directory at a path, and creates it if necessary.
func Sub(dir disk.Dir, at string) (disk.Dir, error) {
	var err error
	for _, name := range fsutil.Split(at) {
		if dir, err = dir.Dir(name); err != nil {
			return nil, err
		}
	}
	return dir, nil
}

// OwnFiles returns what a hub has beside its groups. With sealed, that has the authority only in sealed form.
func OwnFiles(data disk.Dir, sealed bool) ([]backup.Source, error) {
	ca, err := data.Dir(AuthorityDir)
	if err != nil {
		return nil, err
	}
	from := []backup.Source{{Path: AuthorityDir, Dir: ca}}
	if sealed {
		from[0].Except = identity.KeyFile
	}
	if _, err := data.Stat(audit.DirName); err != nil {
		return from, nil
	}
	dir, err := data.Dir(audit.DirName)
	return append(from, backup.Source{Path: audit.DirName, Dir: dir}), err // its files only grow, so any prefix is valid
}

// CheckEmpty refuses a data directory that has more than its lock and the hub's bucket.
func CheckEmpty(dir disk.Dir, cfg config.Hub) error {
	list, err := dir.List()
	for _, e := range list {
		if e.Name != "LOCK" && e.Name != "lost+found" && path.Join(cfg.Data, e.Name) != path.Clean(cfg.Bucket.Path) {
			return fmt.Errorf("%s is not empty: it has %s", cfg.Data, e.Name)
		}
	}
	return err
}

// RandomID returns a number that is never 0.
func RandomID(h host.Host, purpose string) uint64 {
	return binary.BigEndian.Uint64(h.RandomBytes(purpose, 8)) | 1
}
