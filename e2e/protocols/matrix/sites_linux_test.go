package matrix

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/e2e/nfsclient"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
	"github.com/spokefs/spokefs/internal/testenv"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(testenv.LongPackage(m))) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// The one user, whatever the protocol.
const (
	user, password = "alice", "correct horse battery"
	uid, gid       = 1001, 100
)

var protocols = []string{"FUSE", "NFS", "NFS4", "S3", "SMB", "SFTP", "FTP", "files API", "WebDAV"}

// fabric is a hub with the portals "main" and "frozen", which show the same files. The second is read-only.
type fabric struct {
	*harness.World
	key         system.Key
	smbPassword string
}

func openFabric(t *testing.T) *fabric { return openFabricWith(t, harness.Spec{}) }

func openFabricWith(t *testing.T, spec harness.Spec) *fabric {
	harness.NeedSamba(t)
	api, err := harness.FreeAddr()
	must(t, err)
	spec.Config += fmt.Sprintf("[hub.api]\nlisten = %q\n", api)
	f, ctx := &fabric{World: harness.Open(t, spec)}, t.Context()
	f.key = system.Key{Access: "ALICE" + f.Key.Access, Secret: f.Key.Secret, UID: uid, GID: gid}
	hub := f.Hub.Admin
	must(t, hub.SetAccess(ctx, admin.Access{Portal: "main", Path: "/", Mode: 0o777}))
	must(t, hub.SetPortal(ctx, system.Portal{Name: "frozen", Namespace: "main", Path: "/", ReadOnly: true}))
	must(t, hub.SetKey(ctx, f.key))
	must(t, hub.SetUser(ctx, admin.User{Name: user, UID: new(uint32(uid)), GIDs: []uint32{gid}}))
	must(t, hub.SetPassword(ctx, admin.PasswordChange{User: user, Password: password}))
	f.smbPassword = f.SMBPassword(t, user)
	return f
}

// site starts a spoke that serves every protocol.
func (f *fabric) site(t *testing.T, name string) *harness.Node { return f.siteWith(t, name, "") }

// siteWith is site with more keys of [spoke].
func (f *fabric) siteWith(t *testing.T, name, config string) *harness.Node {
	for _, table := range []string{"smb", "sftp", "ftp", "http"} {
		addr, err := harness.FreeAddr()
		must(t, err)
		config += fmt.Sprintf("[spoke.%s]\nlisten = %q\n", table, addr)
	}
	addr, err := harness.FreeAddr()
	must(t, err)
	config += fmt.Sprintf("[spoke.nfs]\nlisten = %q\nlease = '10m'\n", addr) // the NFS 4 client does not renew its lease
	n, err := f.Join(t.Context(), name, harness.Spec{S3: true, Config: config})
	must(t, err)
	return n
}

func dialNFS4(t *testing.T, n *harness.Node, portal string, uid uint32) *nfs4client.Client {
	c, err := nfs4client.Dial(n.Endpoint("nfs"), "/"+portal, uid, gid)
	must(t, err)
	t.Cleanup(c.Close)
	return c
}

// clients connects to a portal at a site with each protocol.
func (f *fabric) clients(t *testing.T, n *harness.Node, portal string) map[string]client {
	dir := filepath.Join(f.Dir, filepath.Base(n.Data())+"-"+portal)
	must(t, n.Admin.Mount(t.Context(), admin.Mount{Portal: portal, Dir: dir}))
	root, err := os.OpenRoot(dir)
	must(t, err)
	t.Cleanup(func() { root.Close() })
	nfs, err := nfsclient.DialAs(n.Endpoint("nfs"), "/"+portal, uid, gid)
	must(t, err)
	t.Cleanup(func() { nfs.Close() })
	smb := harness.SMBClient{Addr: n.Endpoint("smb"), User: user, Password: f.smbPassword, Dir: t.TempDir()}
	return map[string]client{
		"FUSE":      fuseClient{root},
		"NFS":       nfsClient{nfs},
		"NFS4":      dialNFS4(t, n, portal, uid),
		"S3":        s3Client{harness.S3(n.Endpoint("s3"), f.key.Access, f.key.Secret), t.Context(), &portal},
		"SMB":       smbClient{smb, t.Context(), portal},
		"SFTP":      inPortal{harness.DialSFTP(t, n.Endpoint("sftp"), user, password), portal},
		"FTP":       inPortal{harness.DialFTP(t, n.Endpoint("ftp"), user, password), portal},
		"files API": inPortal{harness.DialHTTP(t, n.Endpoint("http"), user, password), portal},
		"WebDAV":    inPortal{harness.DialDAV(t, n.Endpoint("http"), user, password), portal},
	}
}
