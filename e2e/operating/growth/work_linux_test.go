package growth

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/bench/nfsclient"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

const (
	keptRounds    = 21 // odd, so that a tree is removed at the site that did not write it
	snapshotEvery = 10 // rounds
)

// site is a spoke with its clients.
type site struct {
	*harness.Node
	mount string
	s3    *s3.Client
}

func joinSite(t *testing.T, w *harness.World, name string) *site {
	n, err := w.Join(t.Context(), name, harness.Spec{NFS: true, S3: true, Config: spokeConfig})
	must(t, err)
	s := &site{n, filepath.Join(w.Dir, name+"-mount"), harness.S3(n.Endpoint("s3"), w.Key.Access, w.Key.Secret)}
	must(t, os.Mkdir(s.mount, 0o755))
	must(t, n.Mount(t.Context(), s.mount))
	return s
}

func random(n int) []byte {
	p := make([]byte, n)
	rand.Read(p)
	return p
}

// fillCaches moves more data than the spokes' caches and the hub's memory for recent packs hold. The rounds alone would take
// hours to fill those, which would look like a leak. The last files are as small as those of the rounds: a cache that evicts
// large packs is often 8 MiB short of full, and its floor would rise when the last of them leaves.
func fillCaches(t *testing.T, writer, reader *site) {
	for _, size := range slices.Concat(slices.Repeat([]int{8 << 20}, 30), slices.Repeat([]int{400_000}, 200)) {
		content := random(size)
		must(t, os.WriteFile(writer.mount+"/filler", content, 0o644))
		got, err := os.ReadFile(reader.mount + "/filler")
		same(t, "filler", got, content, errors.Join(err, os.Remove(writer.mount+"/filler")))
		writer, reader = reader, writer
	}
}

// startReaders makes a mount start all its readers of kernel requests. It keeps up to 17, with 1 MiB each, and the rounds
// would add one now and then.
func startReaders(t *testing.T, s *site) {
	var all errgroup.Group
	for range 32 {
		all.Go(func() (err error) {
			for i := 0; i < 50 && err == nil; i++ {
				err = unix.Statfs(s.mount, new(unix.Statfs_t))
			}
			return err
		})
	}
	must(t, all.Wait())
}

// round writes a new tree at one site, checks it at the other, and removes an old one. No name or content is used twice.
func round(t *testing.T, w *harness.World, writer, reader *site, number int) {
	dir := fmt.Sprint(number)
	must(t, os.Mkdir(filepath.Join(writer.mount, dir), 0o777))
	useMounts(t, filepath.Join(writer.mount, dir), filepath.Join(reader.mount, dir))
	useNFSAndS3(t, writer, reader, dir)
	must(t, os.RemoveAll(filepath.Join(writer.mount, fmt.Sprint(number-keptRounds))))
	if number%snapshotEvery != 0 {
		return
	}
	snapshot := func(n int) admin.Snapshot {
		return admin.Snapshot{Namespace: "main", Name: fmt.Sprint("round", n), Path: "/"}
	}
	must(t, w.Hub.Admin.TakeSnapshot(t.Context(), snapshot(number)))
	if number > 0 {
		must(t, w.Hub.Admin.DropSnapshot(t.Context(), snapshot(number-snapshotEvery)))
	}
	_, err := w.Hub.Admin.Fabric(t.Context())
	must(t, err)
}

// useMounts works in one directory, as two sites have mounted it.
func useMounts(t *testing.T, here, there string) {
	for i, size := range []int{0, 100, 4000, 15_000, 15_000, 15_000, 400_000} {
		name, content := fmt.Sprint("/file", i), random(size)
		must(t, os.WriteFile(here+name, content, 0o644))
		got, err := os.ReadFile(there + name)
		same(t, there+name, got, content, err)
	}
	must(t, os.Rename(here+"/file1", here+"/file2"))
	must(t, os.Link(here+"/file3", here+"/link"))
	must(t, os.Symlink("file4", here+"/symlink"))
	must(t, unix.Setxattr(here+"/file4", "user.note", random(100), 0))
	if _, err := os.Stat(there + "/file1"); !errors.Is(err, os.ErrNotExist) {
		t.Fatalf("the old name of a file: %v", err)
	}

	f, err := os.OpenFile(there+"/file5", os.O_WRONLY|os.O_APPEND, 0)
	must(t, err)
	must(t, unix.Flock(int(f.Fd()), unix.LOCK_EX))
	must(t, os.Remove(here+"/file5"))
	_, err = f.Write(random(5000))
	must(t, errors.Join(err, f.Truncate(18_000), f.Sync(), f.Close()))
}

// useNFSAndS3 reads through each protocol what the other has written. NFS gets a new connection each time.
func useNFSAndS3(t *testing.T, a, b *site, dir string) {
	nfs, err := nfsclient.Dial(a.Endpoint("nfs"), "/main")
	must(t, err)
	defer nfs.Close()
	content := random(50_000)
	must(t, nfs.Write(dir+"/nfs", bytes.NewReader(content)))
	object, err := b.s3.GetObject(t.Context(), &s3.GetObjectInput{Bucket: new("main"), Key: new(dir + "/nfs")})
	must(t, err)
	got, err := io.ReadAll(object.Body)
	same(t, dir+"/nfs", got, content, errors.Join(err, object.Body.Close()))

	content = random(50_000)
	_, err = b.s3.PutObject(t.Context(), &s3.PutObjectInput{Bucket: new("main"), Key: new(dir + "/s3"), Body: bytes.NewReader(content)})
	must(t, err)
	var read bytes.Buffer
	err = nfs.Read(dir+"/s3", &read)
	same(t, dir+"/s3", read.Bytes(), content, err)
}

func same(t *testing.T, name string, got, want []byte, err error) {
	t.Helper()
	if err != nil || !bytes.Equal(got, want) {
		t.Fatalf("%s does not have what was written (%d of %d bytes): %v", name, len(got), len(want), err)
	}
}
