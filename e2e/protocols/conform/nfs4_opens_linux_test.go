package conform

import (
	"context"
	"testing"

	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/protocols/nfs"
)

// These report the thread that the prefetch cache would be told for each open.
type (
	threadPortals struct {
		fabric.Portals
		threads chan uint32
	}
	threadPortal struct {
		fabric.Portal
		threads chan uint32
	}
	threadFS struct {
		fabric.FS
		threads chan uint32
	}
)

func (all threadPortals) Resolve(h []byte) (fabric.Portal, fabric.Ino, error) {
	p, ino, err := all.Portals.Resolve(h)
	return threadPortal{p, all.threads}, ino, err
}

func (p threadPortal) As(who fabric.Cred) fabric.FS { return threadFS{p.Portal.As(who), p.threads} }

func (fs threadFS) Open(ctx context.Context, ino fabric.Ino, mode fabric.OpenMode) (fabric.File, error) {
	if request, ok := ctx.(interface{ Thread() uint32 }); ok {
		fs.threads <- request.Thread()
	}
	return fs.FS.Open(ctx, ino, mode)
}

func TestNFS4OpensNameTheirClient(t *testing.T) {
	s := newNFS(t)
	must(t, dial4(t, s.addr, "/main", 1000).Put("f", nil))
	threads := make(chan uint32, 10)
	addr, _, stop := serveNFSWith(t, nfs.Config{}, threadPortals{s.site.Portals, threads})
	t.Cleanup(stop)
	a, b := dial4(t, addr, "/main", 1000), dial4(t, addr, "/main", 1000)
	for _, c := range []*nfs4client.Client{a, b, a} {
		must(t, errOf(c.Open("f", nfs4client.Read, 0)))
	}
	close(threads)
	if first, other, again := <-threads, <-threads, <-threads; first == 0 || first == other || first != again {
		t.Errorf("the opens of two clients have the threads %d, %d and %d", first, other, again)
	}
}
