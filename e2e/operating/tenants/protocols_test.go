package tenants

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/internal/nfs4client"
	"github.com/spokefs/spokefs/e2e/nfsclient"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/api"
	"github.com/spokefs/spokefs/fabric/system"
)

const password = "a long password"

// party is a tenant, or the hub itself. It has one namespace and portal, with a file that everybody may read and write.
// So only the boundary keeps others out.
type party struct {
	portal, user, smbPassword string
	admin                     shell
	key                       key
}

// shared is a spoke that serves two tenants and the hub's own namespace with every protocol.
type shared struct {
	*world
	spoke   *harness.Node
	smb     string
	parties []*party // acme, zeta, the hub
}

func openShared(t *testing.T) *shared {
	harness.NeedSamba(t)
	s := &shared{world: openWorld(t, harness.Spec{S3: true, BucketsIn: "main"})}
	s.parties = []*party{
		{portal: "acme-data", user: "ann", admin: s.addTenant("acme", "--bytes 1GiB --namespaces 2")},
		{portal: "zeta-data", user: "zoe", admin: s.addTenant("zeta", "")},
		{portal: "main", user: "hal", admin: s.operator},
	}
	for i, p := range s.parties {
		if p.portal != "main" {
			p.admin.run("namespace create " + p.portal)
			s.operator.run("spoke grant shared " + p.portal)
		}
		p.admin.feed(password, fmt.Sprintf("user create %s --uid %d --password", p.user, 1001+i))
		p.key, p.smbPassword = p.admin.rootKey(), s.SMBPassword(t, p.user)
		must(t, s.Hub.Admin.Write(t.Context(), p.portal, "/file", strings.NewReader(p.portal)))
		for _, path := range []string{"/", "/file"} {
			must(t, s.Hub.Admin.SetAccess(t.Context(), admin.Access{Portal: p.portal, Path: path, Mode: 0o777}))
		}
	}
	// The clients of this test are on the loopback, and zeta's are elsewhere.
	must(t, s.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: "zeta-data", Namespace: "zeta-data", Path: "/",
		Clients: []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, Protocols: []string{"nfs", "s3", "smb", "sftp", "ftp", "http"}}))
	var err error
	s.smb, err = harness.FreeAddr()
	must(t, err)
	config := fmt.Sprintf("[spoke.sftp]\n%s\n[spoke.ftp]\n%[1]s\n[spoke.http]\n%[1]s\n[spoke.smb]\nlisten = %q\n", "listen = '127.0.0.1:0'", s.smb)
	s.spoke, err = s.Join(t.Context(), "shared", harness.Spec{NFS: true, S3: true, Config: config})
	must(t, err)
	return s
}

// across calls try for each party, with each of the others.
func (s *shared) across(try func(own, other *party)) {
	for _, own := range s.parties {
		for _, other := range s.parties {
			if other != own {
				try(own, other)
			}
		}
	}
}

func TestEveryProtocolAcrossTheTenantBoundary(t *testing.T) {
	s := openShared(t)
	for _, c := range []struct {
		name, endpoint string
		dial           func(t harness.TB, addr, user, password string) harness.Transfer
	}{{"SFTP", "sftp", harness.DialSFTP}, {"FTP", "ftp", harness.DialFTP}, {"HTTP", "http", harness.DialHTTP}, {"WebDAV", "http", harness.DialDAV}} {
		t.Run(c.name, func(t *testing.T) {
			clients := map[*party]harness.Transfer{}
			for _, p := range s.parties {
				clients[p] = c.dial(t, s.spoke.Endpoint(c.endpoint), p.user, password)
			}
			s.across(func(own, other *party) { tryTransfer(t, clients[own], own, other) })
		})
	}
	t.Run("S3", s.tryS3)
	t.Run("SMB", s.trySMB)
	t.Run("NFS", s.tryNFS)
	t.Run("NFS4", s.tryNFS4)
	t.Run("commands", s.tryCommands)
	t.Run("FUSE", s.tryFUSE) // last, because it puts zeta's name into acme's audit log
	for _, p := range s.parties {
		var content bytes.Buffer
		files, err := s.spoke.Admin.List(t.Context(), p.portal, "/")
		must(t, err)
		if err := s.spoke.Admin.Read(t.Context(), p.portal, "/file", &content); err != nil || content.String() != p.portal || len(files) != 1 {
			t.Errorf("%s ends with %+v and the content %q: %v", p.portal, files, &content, err)
		}
	}
}

func errOf[T any](_ T, err error) error { return err }

func tryTransfer(t *testing.T, c harness.Transfer, own, other *party) {
	if content, err := c.Get(own.portal + "/file"); string(content) != own.portal {
		t.Errorf("%s reads %q from their own portal: %v", own.user, content, err)
	}
	if names, err := c.List("/"); !slices.Equal(names, []string{own.portal}) {
		t.Errorf("%s lists %q: %v", own.user, names, err)
	}
	theirs := other.portal + "/file"
	for what, err := range map[string]error{
		"read": errOf(c.Get(theirs)), "read through ..": errOf(c.Get(own.portal + "/../" + theirs)), "stat": errOf(c.Stat(theirs)),
		"list": errOf(c.List(other.portal)), "write": c.Put(theirs, []byte("x")), "mkdir": c.Mkdir(other.portal + "/dir"), "remove": c.Remove(theirs),
		"move out": c.Rename(theirs, own.portal+"/taken"), "move in": c.Rename(own.portal+"/file", other.portal+"/given"),
	} {
		if err == nil {
			t.Errorf("%s can %s in %s", own.user, what, other.portal)
		}
	}
}

func (s *shared) tryS3(t *testing.T) {
	ctx, file := t.Context(), new("file")
	s.across(func(own, other *party) {
		c, theirs := own.key.at(s.spoke), &other.portal
		// Not even a policy or an ACL of the bucket's owner lets the key in.
		policy := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"AWS":[%q]},"Action":["s3:GetObject","s3:PutObject"],"Resource":"arn:aws:s3:::%s/*"}]}`, own.key.Access, other.portal)
		must(t, errOf(other.key.at(s.spoke).PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: theirs, Policy: &policy})))
		must(t, errOf(other.key.at(s.spoke).PutBucketOwnershipControls(ctx, &s3.PutBucketOwnershipControlsInput{Bucket: theirs,
			OwnershipControls: &types.OwnershipControls{Rules: []types.OwnershipControlsRule{{ObjectOwnership: types.ObjectOwnershipObjectWriter}}}})))
		must(t, errOf(other.key.at(s.spoke).PutObjectAcl(ctx, &s3.PutObjectAclInput{Bucket: theirs, Key: file, ACL: types.ObjectCannedACLAuthenticatedRead})))
		must(t, errOf(c.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &own.portal, Key: file})))
		if all, err := c.ListBuckets(ctx, nil); err != nil || len(all.Buckets) != 1 || *all.Buckets[0].Name != own.portal {
			t.Errorf("the key of %s lists %+v: %v", own.portal, all, err)
		}
		upload, err := c.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &own.portal, Key: new("parts")})
		must(t, err)
		for what, err := range map[string]error{
			"GetObject":       errOf(c.GetObject(ctx, &s3.GetObjectInput{Bucket: theirs, Key: file})),
			"PutObject":       errOf(c.PutObject(ctx, &s3.PutObjectInput{Bucket: theirs, Key: file, Body: strings.NewReader("x")})),
			"DeleteObject":    errOf(c.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: theirs, Key: file})),
			"ListObjects":     errOf(c.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: theirs})),
			"CopyObject from": errOf(c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: &own.portal, Key: new("taken"), CopySource: new(other.portal + "/file")})),
			"CopyObject to":   errOf(c.CopyObject(ctx, &s3.CopyObjectInput{Bucket: theirs, Key: new("given"), CopySource: new(own.portal + "/file")})),
			"UploadPartCopy": errOf(c.UploadPartCopy(ctx, &s3.UploadPartCopyInput{
				Bucket: &own.portal, Key: upload.Key, UploadId: upload.UploadId, PartNumber: new(int32(1)), CopySource: new(other.portal + "/file")})),
			"GetBucketPolicy":    errOf(c.GetBucketPolicy(ctx, &s3.GetBucketPolicyInput{Bucket: theirs})),
			"PutBucketPolicy":    errOf(c.PutBucketPolicy(ctx, &s3.PutBucketPolicyInput{Bucket: theirs, Policy: &policy})),
			"DeleteBucketPolicy": errOf(c.DeleteBucketPolicy(ctx, &s3.DeleteBucketPolicyInput{Bucket: theirs})),
			"DeleteBucket":       errOf(c.DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: theirs})),
		} {
			if !strings.Contains(fmt.Sprint(err), "NoSuchBucket") {
				t.Errorf("%s of %s with the key of %s: %v", what, other.portal, own.portal, err)
			}
		}
		must(t, s.spoke.Admin.RemoveTree(ctx, admin.TreeRemoval{Portal: own.portal, Path: "/.spokefs"})) // the upload
	})
	// The hub makes buckets in its own namespace.
	create := &s3.CreateBucketInput{Bucket: new("made")}
	if _, err := s.parties[0].key.at(s.Hub).CreateBucket(ctx, create); !strings.Contains(fmt.Sprint(err), "AccessDenied") {
		t.Errorf("CreateBucket with a tenant's key: %v", err)
	}
	must(t, errOf(s.parties[2].key.at(s.Hub).CreateBucket(ctx, create)))
	must(t, errOf(s.parties[2].key.at(s.Hub).DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: create.Bucket})))
}

func (s *shared) trySMB(t *testing.T) {
	ctx := t.Context()
	for _, own := range s.parties {
		c := harness.SMBClient{Addr: s.smb, User: own.user, Password: own.smbPassword, Dir: t.TempDir()}
		harness.Eventually(t, own.user+" reads their own share", func() error { return errOf(c.Run(ctx, own.portal, "get file")) })
		shares, _ := c.Command(ctx, "smbclient", "-g", "-L", "127.0.0.1").CombinedOutput()
		for _, other := range s.parties {
			if strings.Contains(string(shares), "Disk|"+other.portal) != (other == own) {
				t.Errorf("%s lists the shares %s", own.user, shares)
			}
			if other == own {
				continue
			}
			if out, _ := c.Run(ctx, other.portal, "get file"); !strings.Contains(out, "NT_STATUS_ACCESS_DENIED") {
				t.Errorf("%s on %s: %s", own.user, other.portal, out)
			}
		}
	}
}

// NFS has no sign-in, so a portal's client list separates tenants.
func (s *shared) tryNFS(t *testing.T) {
	addr := s.spoke.Endpoint("nfs")
	c, err := nfsclient.Dial(addr, "/acme-data")
	must(t, err)
	defer c.Close()
	must(t, c.Read("file", io.Discard))
	for _, export := range []string{"/zeta-data", "/acme-data/../zeta-data"} {
		if other, err := nfsclient.Dial(addr, export); err == nil {
			other.Close()
			t.Errorf("a client that is not listed mounts %s", export)
		}
	}
	if exports := showMount(t, addr); !strings.Contains(exports, "/acme-data") || strings.Contains(exports, "zeta") {
		t.Errorf("the exports are %q", exports)
	}

	// A handle that the client has from elsewhere is of no use either.
	must(t, s.Hub.Admin.SetPortal(t.Context(), system.Portal{Name: "zeta-open", Namespace: "zeta-data", Path: "/"}))
	var entries []nfsclient.Entry
	harness.Eventually(t, "the spoke has the open portal", func() error {
		open, err := nfsclient.Dial(addr, "/zeta-open")
		if err == nil {
			defer open.Close()
			entries, err = open.List("/")
		}
		return err
	})
	handle := entries[slices.IndexFunc(entries, func(e nfsclient.Entry) bool { return e.Name == "file" })].Handle
	must(t, c.ReadHandle(handle, io.Discard))
	s.parties[1].admin.run("portal remove zeta-open")
	harness.Eventually(t, "the handle is refused", func() error {
		if c.ReadHandle(handle, io.Discard) == nil {
			return errors.New("it still reads")
		}
		return nil
	})
}

func (s *shared) tryNFS4(t *testing.T) {
	c, err := nfs4client.Dial(s.spoke.Endpoint("nfs"), "/", 0, 0)
	must(t, err)
	defer c.Close()
	_, err = c.Get("acme-data/file")
	must(t, err)
	for _, path := range []string{"zeta-data/file", "acme-data/../zeta-data/file"} {
		if _, err := c.Get(path); err == nil {
			t.Errorf("a client that is not listed reads %s", path)
		}
	}
	if names, err := c.List("/"); err != nil || !slices.Contains(names, "acme-data") || slices.Contains(names, "zeta-data") {
		t.Errorf("the server's root has %q: %v", names, err)
	}
}

// showMount returns the reply to the EXPORT call of the MOUNT protocol.
func showMount(t *testing.T, addr string) string {
	conn, err := net.Dial("tcp", addr)
	must(t, err)
	defer conn.Close()
	const lastFragment, program, version, export = 1 << 31, 100005, 3, 5
	must(t, binary.Write(conn, binary.BigEndian, []uint32{lastFragment | 40, 1, 0, 2, program, version, export, 0, 0, 0, 0}))
	var size uint32
	must(t, binary.Read(conn, binary.BigEndian, &size))
	reply := make([]byte, size&^lastFragment)
	must(t, errOf(io.ReadFull(conn, reply)))
	return string(reply)
}

// FUSE has no sign-in either. Only the node's operator mounts, and only what the portal allows.
func (s *shared) tryFUSE(t *testing.T) {
	ctx, dir := t.Context(), filepath.Join(s.Dir, "mnt")
	e := s.apiEndpoint()
	acme, err := api.New(api.Config{URLs: []string{e.Address}, Fingerprint: e.Note, Token: s.token("acme-admin", "script")})
	must(t, err)
	defer acme.Close()
	for _, portal := range []string{"acme-data", "zeta-data"} {
		if err := acme.Admin().At("shared").Mount(ctx, admin.Mount{Portal: portal, Dir: dir}); !strings.Contains(fmt.Sprint(err), "admin socket") {
			t.Fatalf("a tenant's admin mounts %s: %v", portal, err)
		}
	}
	if err := s.spoke.Admin.Mount(ctx, admin.Mount{Portal: "zeta-data", Dir: dir}); !strings.Contains(fmt.Sprint(err), "allows only") {
		t.Fatalf("mounting a portal that does not allow FUSE: %v", err)
	}
	must(t, s.spoke.Admin.Mount(ctx, admin.Mount{Portal: "acme-data", Dir: dir}))
	defer func() { must(t, s.spoke.Admin.Unmount(ctx, dir)) }()
	if content, err := os.ReadFile(dir + "/file"); string(content) != "acme-data" {
		t.Errorf("the mount has %q: %v", content, err)
	}
}

func (s *shared) tryCommands(t *testing.T) {
	acme := s.parties[0].admin
	acme.run("group create acme-staff --role viewer")
	for _, line := range []string{"tenant list", "namespace list", "portal list", "user list", "group list", "key list", "token list", "spoke list", "audit", "quota list acme-data"} {
		if out := acme.run(line + " --json"); !strings.Contains(out, "acme") || strings.Contains(out, "zeta") || strings.Contains(out, `"main"`) {
			t.Errorf("acme's admin gets from %s: %s", line, out)
		}
	}
	s.operator.run("tenant update acme --weight 300")
	if fields := strings.Fields(s.operator.run("tenant list")); !slices.Contains(fields, "300") || !slices.Contains(fields, "zeta") {
		t.Errorf("the operator lists %q", fields)
	}
	harness.Eventually(t, "the spoke has the new weight", func() error {
		status, err := s.spoke.Admin.Status(t.Context())
		if !slices.ContainsFunc(status.Tenants, func(t admin.TenantShare) bool { return t.Name == "acme" && t.Share == 0.6 }) {
			return fmt.Errorf("%+v, %v", status.Tenants, err)
		}
		return nil
	})
	if out, _ := acme.try("", "status --node shared"); !strings.Contains(out, "share of 60 %") || strings.Contains(out, "zeta") {
		t.Errorf("acme's admin sees the status %s", out)
	}
	for line, want := range map[string]string{
		"tenant remove acme": "acme-data", "tenant update acme --bytes 1MiB": "add up to more", "tenant create acme": "exists", "tenant create Bad": "a-z",
		"tenant update acme --weight 0": "--weight", "user create eve --role admin --tenant=": "--tenant is empty", "key create --tenant none": `"none" does not exist`,
	} {
		if out, err := s.operator.try("", line); err == nil || !strings.Contains(out, want) {
			t.Errorf("%s: %v: %s", line, err, out)
		}
	}
}
