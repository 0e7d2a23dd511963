package matrix

import (
	"net/netip"

	"github.com/spokefs/spokefs/e2e/harness"
)

const kernelNFS4 = "Linux NFS 4.2"

// kernelMount has the options with which a client sees the changes of others at once.
func kernelMount(n *harness.Node, portal string) harness.GuestMount {
	port := netip.MustParseAddrPort(n.Endpoint("nfs")).Port()
	return harness.GuestMount{Port: int(port), Portal: portal, Options: "vers=4.2,actimeo=0,lookupcache=none"}
}

// kernelClient uses one mount of a guest.
type kernelClient struct {
	guest *harness.Guest
	mount int
}

func (c kernelClient) do(kind, path string) harness.FileResult {
	return c.guest.Do(c.mount, harness.FileOp{Kind: kind, Path: path})
}

func (c kernelClient) Put(p string, content []byte) error {
	return c.guest.Do(c.mount, harness.FileOp{Kind: harness.Overwrite, Path: p, Data: content}).Err()
}

func (c kernelClient) Get(p string) ([]byte, error) {
	r := c.do(harness.ReadFile, p)
	return r.Data, r.Err()
}

func (c kernelClient) Stat(p string) (info, error) {
	r := c.do(harness.Stat, p)
	return r.Info, r.Err()
}

func (c kernelClient) List(p string) ([]string, error) {
	r := c.do(harness.ReadDir, p)
	return r.Names, r.Err()
}

func (c kernelClient) Mkdir(p string) error  { return c.do(harness.Mkdir, p).Err() }
func (c kernelClient) Remove(p string) error { return c.do(harness.Remove, p).Err() }

func (c kernelClient) Rename(from, to string) error {
	return c.guest.Do(c.mount, harness.FileOp{Kind: harness.Rename, Path: from, To: to}).Err()
}
