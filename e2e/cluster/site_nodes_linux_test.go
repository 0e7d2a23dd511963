package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/fabric/admin"
)

// run runs a command at a node, which must succeed or fail as expected, and print a text.
func run(t *testing.T, w *harness.World, n *harness.Node, succeeds bool, text string, args ...string) {
	t.Helper()
	if out, err := w.Spokefs(append(args, "--socket", n.Socket())...); (err == nil) != succeeds || !strings.Contains(string(out), text) {
		t.Fatalf("%s does not say %q: %v\n%.2000s", args, text, err, out)
	}
}

// A set that no node can hold is pinned on three. One is drained, and the pin moves to the others without the WAN.
func TestSitePinsAndDrains(t *testing.T) {
	s := startSite(t, 3, 56, 64)
	first, rest := s.nodes[0], s.nodes[1:]
	run(t, s.world, first, false, "MiB are available", "pin", "main:/")
	run(t, s.world, first, true, "cached and pinned on 3 nodes", "pin", "--site", "main:/")
	pinned, _ := s.wan(s.nodes)
	s.expectCopies("pinning", float64(pinned)/float64(s.bytes), 1.02)

	run(t, s.world, first, true, "the node can be stopped", "spoke", "drain")
	pinnedOn := func(n *harness.Node, nodes int) {
		harness.Eventually(t, "the pin is whole", func() error {
			jobs, err := n.Admin.WarmJobs(t.Context())
			if err != nil || len(jobs) != 1 || jobs[0].State != admin.WarmDone || jobs[0].Nodes != nodes || jobs[0].Bytes < s.bytes {
				return fmt.Errorf("%+v, %v", jobs, err)
			}
			return nil
		})
	}
	pinnedOn(rest[0], 3)
	drained, _ := s.wan(s.nodes)
	must(t, first.Stop())
	s.nodes = rest
	s.awaitMembers(rest)
	client := s.add("client_only = true")
	pinnedOn(client, 3)
	s.expectCopies("draining, and then reading", float64(drained-pinned)/float64(s.bytes)+s.read(s.nodes[2:], everything), 0.01)
	if wan, _ := s.wan(s.nodes[2:]); wan > s.bytes/2 {
		t.Errorf("the client fetched %d bytes itself", wan)
	}

	run(t, s.world, client, true, "unpinned", "unpin", "main:/")
	must(t, first.Start(t.Context())) // it still has the pin
	for _, n := range append(s.nodes, first) {
		harness.Eventually(t, "the pin is gone", func() error {
			jobs, err := n.Admin.WarmJobs(t.Context())
			for _, j := range jobs {
				if j.Site {
					return fmt.Errorf("%s has %+v", n.Data(), j)
				}
			}
			return err
		})
	}
}

// copyPair is two nodes of a spoke that copy their journals to each other. The writer's link to the hub is slow.
type copyPair struct {
	*site
	writer, keeper *harness.Node
}

func startCopyPair(t *testing.T) copyPair {
	needsFUSE(t)
	s := &site{t: t, world: harness.Open(t, harness.Spec{Lease: 5 * time.Second})}
	run(t, s.world, s.world.Hub, true, "", "portal", "create", "main", "--namespace=main", "--no-root-squash", "--durable=spoke")
	for i, link := range []string{"20ms,8mbit", ""} {
		n, err := s.world.JoinSpoke(t.Context(), "site", fmt.Sprint("node", i), harness.Spec{Wan: link, Config: "[spoke.peer]\nlisten = \"127.0.0.1:0\"\ncopy_journal = true"})
		must(t, err)
		s.nodes = append(s.nodes, n)
	}
	p := copyPair{s, s.nodes[0], s.nodes[1]}
	must(t, p.writer.Mount(t.Context(), s.dir(p.writer)))
	p.awaitCopy(true)
	return p
}

func (p copyPair) awaitCopy(want bool) {
	harness.Eventually(p.t, "the journal's copy", func() error {
		if n := p.status(p.writer).Namespaces[0]; (n.CopyAt != "") != want {
			return fmt.Errorf("%+v", n)
		}
		return nil
	})
}

func (p copyPair) write(name string, data []byte) {
	p.t.Helper()
	must(p.t, harness.FileOp{Kind: harness.Overwrite, Path: name, Data: data, Sync: true}.Do(p.dir(p.writer)).Err())
}

func (p copyPair) hubHas(name string, want []byte) error {
	var got bytes.Buffer
	if err := p.world.Hub.Admin.Read(p.t.Context(), "main", "/"+name, &got); err != nil || !bytes.Equal(got.Bytes(), want) {
		return fmt.Errorf("%s has %d bytes, want %d: %v", name, got.Len(), len(want), err)
	}
	return nil
}

func (p copyPair) awaitNoOrphans() {
	harness.Eventually(p.t, "the keeper has settled the copy", func() error {
		for _, j := range p.status(p.keeper).SiteCache.Journals {
			if j.Orphaned {
				return fmt.Errorf("%+v", j)
			}
		}
		return nil
	})
}

// A checkpoint is synced long before the WAN could carry it, and its node is lost. The other node publishes it. A node
// that was only frozen comes back, and does not undo what has been written since.
func TestSiteJournalSurvivesItsNode(t *testing.T) {
	for name, signal := range map[string]syscall.Signal{"killed": syscall.SIGKILL, "frozen": syscall.SIGSTOP} {
		t.Run(name, func(t *testing.T) {
			t.Parallel() // most of its time is waiting
			p := startCopyPair(t)
			run(t, p.world, p.writer, true, "second copy of the journal", "status")
			must(t, os.Mkdir(filepath.Join(p.dir(p.writer), "step-9"), 0o755))
			files := map[string][]byte{"step-9/weights": make([]byte, 24<<20)}
			rand.NewChaCha8([32]byte{}).Read(files["step-9/weights"])
			for i := range 20 {
				files[fmt.Sprint("step-9/rank", i)] = content(i)
			}
			for name, data := range files {
				p.write(name, data)
			}
			t.Logf("%d bytes are not at the hub", p.status(p.writer).Namespaces[0].Bytes)
			must(t, p.writer.Signal(signal))
			defer p.writer.Signal(syscall.SIGCONT)
			for name, data := range files {
				harness.Eventually(t, "the file is published", func() error { return p.hubHas(name, data) })
			}
			p.awaitNoOrphans()
			awaitFinding(t, p.world.Hub, "SpokefsNodeUnreachable")
			must(t, p.world.Hub.Admin.Write(t.Context(), "main", "/step-9/weights", strings.NewReader("newer")))

			if signal == syscall.SIGKILL {
				p.writer.Kill()
				must(t, p.writer.Start(t.Context()))
			} else {
				must(t, p.writer.Signal(syscall.SIGCONT))
			}
			harness.Eventually(t, "the node works again", func() error {
				next := exec.Command("sh", "-c", "printf back >after && sync after") // a new job, since a parked file stops this one
				next.Dir, next.SysProcAttr = p.dir(p.writer), &syscall.SysProcAttr{Setpgid: true}
				return next.Run()
			})
			files["step-9/weights"], files["after"] = []byte("newer"), []byte("back")
			for name, data := range files {
				must(t, p.hubHas(name, data))
			}
			run(t, p.world, p.world.Hub, true, "", "fsck")
			p.writer.Kill() // it may still be parking its version over the slow link
		})
	}
}

// While the keeper is frozen, fsync waits for the hub. The copy is then old, and is not published when the writer is lost.
func TestSiteJournalCopyGrowsOld(t *testing.T) {
	p := startCopyPair(t)
	p.write("file", []byte("old"))
	must(t, p.keeper.Signal(syscall.SIGSTOP))
	defer p.keeper.Signal(syscall.SIGCONT)
	p.write("file", []byte("new"))
	if n := p.status(p.writer).Namespaces[0]; n.CopyAt != "" || n.Dirty > 0 {
		t.Errorf("fsync returned without a copy and without the hub: %+v", n)
	}
	p.awaitCopy(false)
	awaitFinding(t, p.writer, "SpokefsJournalCopyMissing")
	harness.Eventually(t, "the file is published", func() error { return p.hubHas("file", []byte("new")) })
	p.writer.Kill()
	must(t, p.keeper.Signal(syscall.SIGCONT))
	harness.Eventually(t, "the copy is removed", func() error {
		if kept := p.status(p.keeper).SiteCache.Journals; len(kept) > 0 {
			return fmt.Errorf("%+v", kept)
		}
		return nil
	})
	if must(t, p.hubHas("file", []byte("new"))); p.keeper.Logged("published the journal") {
		t.Error("the old copy was published")
	}
}

// A revoked node goes on running, and is no longer given the journal. Status says that the copy is missing.
func TestSiteJournalLeavesARevokedNode(t *testing.T) {
	t.Parallel() // most of its time is waiting
	p := startCopyPair(t)
	run(t, p.world, p.world.Hub, true, "", "spoke", "revoke", p.status(p.keeper).Node)
	p.awaitCopy(false)
	p.write("file", []byte("new"))
	if n := p.status(p.writer).Namespaces[0]; n.CopyAt != "" || n.Dirty > 0 {
		t.Errorf("fsync returned without the hub: %+v", n)
	}
	run(t, p.world, p.writer, true, "SpokefsJournalCopyMissing", "status")
	p.keeper.Kill() // it cannot close its session
}

// balancer is one address in front of several nodes.
type balancer struct {
	net.Listener
	to    atomic.Value // the address for new connections
	conns sync.Map
}

func startBalancer(t *testing.T, to string) *balancer {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(t, err)
	b := &balancer{Listener: l}
	b.move(to)
	t.Cleanup(func() { l.Close(); b.move("") })
	go func() {
		for client, err := l.Accept(); err == nil; client, err = l.Accept() {
			server, err := net.Dial("tcp", b.to.Load().(string))
			if err != nil {
				client.Close()
				continue
			}
			b.conns.Store(client, nil)
			go func() { io.Copy(server, client); server.Close() }()
			go func() { io.Copy(client, server); client.Close() }()
		}
	}()
	return b
}

// move sends clients to another node, and ends their connections.
func (b *balancer) move(to string) {
	b.to.Store(strings.TrimPrefix(to, "http://"))
	for c := range b.conns.Range {
		c.(net.Conn).Close()
	}
}

// The kernel's NFS client and an S3 multipart upload are moved between two nodes while they write, and notice nothing.
func TestSiteClientsMove(t *testing.T) {
	w := harness.Open(t, harness.Spec{Lease: 5 * time.Second})
	var nodes [2]*harness.Node
	for i := range nodes {
		var err error
		nodes[i], err = w.JoinSpoke(t.Context(), "site", fmt.Sprint("node", i), harness.Spec{NFS: true, S3: true})
		must(t, err)
	}
	front := startBalancer(t, nodes[0].Endpoint("s3"))
	c, key := harness.S3("http://"+front.Addr().String(), w.Key.Access, w.Key.Secret), new("object")
	upload, err := c.CreateMultipartUpload(t.Context(), &s3.CreateMultipartUploadInput{Bucket: bucket, Key: key})
	must(t, err)
	var want []byte
	var parts []types.CompletedPart
	for i := range int32(3) {
		front.move(nodes[(i+1)%2].Endpoint("s3"))
		c = harness.S3("http://"+front.Addr().String(), w.Key.Access, w.Key.Secret) // this one does not retry on a closed connection
		data := bytes.Repeat([]byte{byte(i)}, 5<<20)
		part, err := c.UploadPart(t.Context(), &s3.UploadPartInput{Bucket: bucket, Key: key, UploadId: upload.UploadId, PartNumber: new(i + 1), Body: bytes.NewReader(data)})
		must(t, err)
		want, parts = append(want, data...), append(parts, types.CompletedPart{ETag: part.ETag, PartNumber: new(i + 1)})
	}
	_, err = c.CompleteMultipartUpload(t.Context(), &s3.CompleteMultipartUploadInput{
		Bucket: bucket, Key: key, UploadId: upload.UploadId, MultipartUpload: &types.CompletedMultipartUpload{Parts: parts},
	})
	must(t, err)

	front.move(nodes[0].Endpoint("nfs"))
	g := harness.OpenGuest(t, "hard,timeo=50,wsize=65536", front.Addr().(*net.TCPAddr).Port)
	writeThrough(t, g, func() {
		front.move(nodes[1].Endpoint("nfs"))
		nodes[0].Kill() // with writes that it has not committed
	})
	errs := []error{}
	if r := g.Do(0, harness.FileOp{Kind: harness.ReadFile, Path: *key}); !bytes.Equal(r.Data, want) {
		errs = append(errs, fmt.Errorf("the object has %d bytes of %d: %v", len(r.Data), len(want), r.Err()))
	}
	for i := range kernelFiles {
		var b bytes.Buffer
		if err := w.Hub.Admin.Read(t.Context(), "main", "/"+name(i), &b); err != nil || !bytes.Equal(b.Bytes(), through(i)) {
			errs = append(errs, fmt.Errorf("file %d: %d bytes of %d, %v", i, b.Len(), len(through(i)), err))
		}
	}
	must(t, errors.Join(errs...))
}
