package dirsource

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/fabric/namespace"
	"github.com/spokefs/spokefs/internal/retry"
)

const (
	// sampleBytes is how much a sample covers at each end of a file.
	sampleBytes = 32 << 10
	// busyAge is the age of a ctime up to which a file may still be written. Older files are not read, as they may be on tape.
	busyAge = time.Minute
	// coarseTick is a whole second, and the lag of a kernel's clock for timestamps.
	coarseTick = 1020 * time.Millisecond
	// maxSkew is by how much a file server's clock may differ from the hub's.
	maxSkew = 10 * time.Second
)

// version is the ETag of a file (docs/internals/formats/external.md).
type version struct {
	stamp              string // the result of versionOf
	size, mtime, ctime int64
	sample             string // empty if none was taken
	exact              bool   // only a file with the same stamp has the version
}

// versionOf returns an ETag. It has the ctime, since programs can set the mtime back, and no device number, since that
// differs between machines.
func versionOf(st *unix.Statx_t) string {
	p := strconv.AppendUint(make([]byte, 0, 64), st.Ino, 32)
	for _, n := range [...]int64{int64(st.Size), timeOf(st.Mtime).UnixNano(), timeOf(st.Ctime).UnixNano()} {
		p = strconv.AppendInt(append(p, '.'), n, 32)
	}
	return string(p)
}

// parseVersion leaves the numbers of a malformed ETag zero, so that it matches no file with content.
func parseVersion(etag string) (v version) {
	v.stamp, v.sample, _ = strings.Cut(etag, "#")
	if fields := strings.Split(v.stamp, "."); len(fields) == 4 {
		for i, n := range []*int64{&v.size, &v.mtime, &v.ctime} {
			*n, _ = strconv.ParseInt(fields[i+1], 32, 64)
		}
	}
	return v
}

// mayBeIn reports whether a file's attributes allow it to have the version's bytes. Modes, links and inode numbers do not
// count. Only a sample tells a file that has grown from a longer new one.
func (v *version) mayBeIn(st *unix.Statx_t) bool {
	if v.exact {
		return versionOf(st) == v.stamp
	}
	size := int64(st.Size)
	return st.Mode&unix.S_IFMT == unix.S_IFREG &&
		(size == v.size && timeOf(st.Mtime).UnixNano() == v.mtime || size > v.size && v.sample != "" && v.sameInode(st))
}

func (v *version) sameInode(st *unix.Statx_t) bool {
	return strings.HasPrefix(v.stamp, strconv.FormatUint(st.Ino, 32)+".")
}

// checkName fails with ENOENT unless a name may have the version. It asks the server before it says so, because another hub
// node may have seen a newer version than this machine has cached.
func (v *version) checkName(dir int, name string) error {
	for _, flags := range []int{0, unix.AT_STATX_FORCE_SYNC} {
		if st, err := statAt(dir, name, flags); err != nil || v.mayBeIn(&st) {
			return err
		}
	}
	return unix.ENOENT
}

// checkFile fails with ENOENT unless an open file has the version.
func (v *version) checkFile(fd int) error {
	// An NFS client answers from attributes that it has cached, even if the bytes that it has just fetched are newer.
	st, err := statAt(fd, "", unix.AT_STATX_FORCE_SYNC)
	switch {
	case err != nil || versionOf(&st) == v.stamp:
		return err
	case !v.mayBeIn(&st):
		return unix.ENOENT
	case v.sample == "":
		return nil
	}
	sample, err := sampleOf(fd, v.size)
	if err == nil && sample != v.sample {
		return unix.ENOENT
	}
	return err
}

// sampleOf returns a digest of both ends of a file's first size bytes. It fails with ENOENT if the file is shorter.
func sampleOf(fd int, size int64) (string, error) {
	n := min(size, sampleBytes)
	p := make([]byte, 2*n)
	err := readFull(fd, 0, p[:n])
	if err == nil {
		err = readFull(fd, size-n, p[n:])
	}
	if err == io.ErrUnexpectedEOF {
		err = unix.ENOENT
	}
	return fmt.Sprintf("%.12x", sha256.Sum256(p)), err
}

// hidesRewrites reports whether a file's timestamps are whole seconds, and so recent that a write might not change them.
func (v *version) hidesRewrites(now time.Time) bool {
	return v.ctime%int64(time.Second) == 0 && now.Sub(time.Unix(0, v.ctime)).Abs() < maxSkew+coarseTick
}

// Sample returns, for each change, what to append to its ETag so that GetSimilar can read it after it has grown. It first waits
// until any further write would change the files' timestamps, so nothing may be read of them before it returns.
func (s *source) Sample(ctx context.Context, changes []namespace.ObjectChange) ([]string, error) {
	var keys []string
	var indexes []int
	var wait time.Duration
	now := time.Now()
	for i, c := range changes {
		if v := parseVersion(c.ETag); c.Size > 0 && now.Sub(time.Unix(0, v.ctime)) < busyAge {
			keys = append(keys, c.Key)
			indexes = append(indexes, i)
			if v.hidesRewrites(now) {
				wait = coarseTick
			}
		}
	}
	if !retry.Sleep(ctx, wait) {
		return nil, ctx.Err()
	}
	samples := make([]string, len(changes))
	err := s.visit(ctx, keys, func(i int, e *entry) error {
		samples[indexes[i]] = e.sample(changes[indexes[i]].Size)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return samples, nil
}

// sample returns "" after an error, which is left to the file's readers.
func (e *entry) sample(size int64) string {
	if e.err != nil || e.kind() != unix.S_IFREG {
		return ""
	}
	fd, err := openAt(e.dir, e.name, toRead)
	if err != nil {
		return ""
	}
	defer unix.Close(fd)
	sample, err := sampleOf(fd, size)
	if err != nil {
		return ""
	}
	return "#" + sample
}
