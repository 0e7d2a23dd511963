package monitoring

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	sdk "github.com/aws/aws-sdk-go-v2/service/s3"
	"golang.org/x/sys/unix"

	"github.com/spokefs/spokefs/cmd/spokefs/node"
	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/fabric/fsutil"
	"github.com/spokefs/spokefs/fabric/spoke"
	"github.com/spokefs/spokefs/fabric/spokenode"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/bench/nfsclient"
	"github.com/spokefs/spokefs/internal/traffic/observe"
	"github.com/spokefs/spokefs/protocols/fuse"
	"github.com/spokefs/spokefs/protocols/nfs"
	"github.com/spokefs/spokefs/protocols/s3"
)

const warmFile = 64 * mib

var quiet = slog.New(slog.DiscardHandler)

// BenchmarkCostOnWarmReads reports warm read throughput with measuring on, as a ratio to that with it off.
//
// Two spokes serve the same cached file, and take turns of about a millisecond each. The ratio is the median over all
// pairs of turns, so that whatever else the machine does hits both alike. "control" has measuring off on both sides.
//
// The process reads its own FUSE mounts. If it is killed, it ends only after `umount -f` of them.
func BenchmarkCostOnWarmReads(b *testing.B) {
	site, err := node.Local(b.Context(), b.TempDir(), quiet)
	must(b, err)
	b.Cleanup(func() { site.Close(context.Background()) })
	portal, err := site.Portals.Portal("main")
	must(b, err)
	must(b, fsutil.ReplaceFile(b.Context(), portal.As(fabric.Root()), "/file", bytes.NewReader(noise(1, warmFile))))
	meter := observe.NewMeter(observe.Config{Log: quiet})
	meter.SetSlow(5 * time.Second)
	off, on, control := serveWarm(b, site, "off", nil), serveWarm(b, site, "on", meter), serveWarm(b, site, "control", nil)
	for _, protocol := range []string{"fuse", "nfs", "s3"} {
		for _, size := range []int{4 << 10, 128 << 10, mib} {
			b.Run(fmt.Sprintf("%s/%dKiB", protocol, size>>10), func(b *testing.B) {
				compare(b, size, off[protocol], on[protocol], control[protocol])
			})
		}
	}
}

func compare(b *testing.B, size int, off, on, control io.ReaderAt) {
	buf, err := unix.Mmap(-1, 0, size, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_ANON|unix.MAP_PRIVATE) // aligned for O_DIRECT
	must(b, err)
	defer unix.Munmap(buf)
	readers, reads := []io.ReaderAt{off, on, control}, min(16, mib/size)
	var ratios [2][]float64
	for round := 0; b.Loop(); round++ {
		var took [3]time.Duration
		for _, side := range rand.Perm(len(readers)) {
			began := time.Now()
			for i := range reads {
				if n, err := readers[side].ReadAt(buf, int64((round*reads+i)*size%warmFile)); n != size {
					b.Fatalf("read %d bytes: %v", n, err)
				}
			}
			took[side] = time.Since(began)
		}
		for i := range ratios {
			ratios[i] = append(ratios[i], float64(took[0])/float64(took[i+1]))
		}
	}
	b.ReportMetric(0, "ns/op")
	for i, name := range []string{"ratio", "control"} {
		slices.Sort(ratios[i])
		b.ReportMetric(ratios[i][len(ratios[i])/2], name)
	}
}

// serveWarm starts a spoke with all front ends, and returns the cached file by protocol. meter may be nil.
func serveWarm(b *testing.B, site *node.LocalSite, name string, meter *observe.Meter) map[string]io.ReaderAt {
	ctx, dir := b.Context(), b.TempDir()
	connector, err := site.Hub.DirectConnector("main", name)
	must(b, err)
	sp, err := spokenode.Open(*(&config.Spoke{Data: dir + "/data"}).WithDefaults(), func(string) spoke.Connector { return connector },
		spokenode.Deps{Host: node.Host(quiet), CountShared: meter != nil})
	must(b, err)
	b.Cleanup(func() { sp.Close(context.Background()) })
	must(b, sp.Attach(ctx, "main"))
	sp.Show([]system.Portal{{Name: "main", Namespace: "main", Path: "/", NoRootSquash: true}})
	portal, err := sp.Site.Portal("main")
	must(b, err)

	must(b, os.Mkdir(dir+"/mnt", 0o755))
	mount, err := fuse.New(fuse.Config{Meter: meter}, portal, dir+"/mnt", quiet)
	must(b, err)
	b.Cleanup(func() { mount.Unmount() })
	direct, err := os.OpenFile(filepath.Join(mount.Dir(), "file"), os.O_RDONLY|unix.O_DIRECT, 0) // so that every read reaches the spoke
	must(b, err)
	b.Cleanup(func() { direct.Close() })
	_, err = io.Copy(io.Discard, direct)
	must(b, err)

	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(b, err)
	go nfs.New(nfs.Config{Meter: meter}, sp.Site, quiet).Serve(ctx, l)
	client, err := nfsclient.DialAs(l.Addr().String(), "/main", 0, 0)
	must(b, err)
	b.Cleanup(func() { client.Close() })
	overNFS, err := client.Open("/file")
	must(b, err)

	addr, err := harness.FreeAddr()
	must(b, err)
	go s3.New(s3.Config{Listen: addr, Meter: meter}, sp.Site, anyKey{}, nil).Run(ctx)
	return map[string]io.ReaderAt{"fuse": direct, "nfs": overNFS, "s3": object{ctx, harness.S3("http://"+addr, "key", "secret")}}
}

type anyKey struct{}

func (anyKey) Key(access string) (s3.Key, bool) {
	return s3.Key{Access: access, Secret: "secret"}, true
}

// object reads the file with ranged GETs.
type object struct {
	ctx    context.Context
	client *sdk.Client
}

func (o object) ReadAt(p []byte, off int64) (int, error) {
	out, err := o.client.GetObject(o.ctx, &sdk.GetObjectInput{Bucket: new("main"), Key: new("file"), Range: new(fmt.Sprintf("bytes=%d-%d", off, off+int64(len(p))-1))})
	if err != nil {
		return 0, err
	}
	defer out.Body.Close()
	return io.ReadFull(out.Body, p)
}
