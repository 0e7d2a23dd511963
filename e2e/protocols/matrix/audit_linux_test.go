package matrix

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/nfsclient"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// awaitAccesses waits until the exported audit has, for each of want, a line that begins with it. It returns the lines,
// which are "site protocol who action path [to] [refused]".
func (f *fabric) awaitAccesses(t *testing.T, want ...string) (lines []string) {
	t.Helper()
	harness.Eventually(t, "the entries arrive", func() error {
		out, err := f.Spokefs("accesses", "--export", "--since", "1d", "--socket", f.Hub.Socket())
		if err != nil {
			return err
		}
		lines = nil
		for text := range bytes.Lines(out) {
			var e admin.AccessEntry
			must(t, json.Unmarshal(text, &e))
			lines = append(lines, describeAccess(e))
		}
		missing := slices.DeleteFunc(slices.Clone(want), func(w string) bool {
			return slices.ContainsFunc(lines, func(line string) bool { return strings.HasPrefix(line, w) })
		})
		if len(missing) > 0 {
			return fmt.Errorf("missing:\n%s\nfrom:\n%s", strings.Join(missing, "\n"), strings.Join(lines, "\n"))
		}
		return nil
	})
	return lines
}

func describeAccess(e admin.AccessEntry) string {
	if e.UID == nil {
		return fmt.Sprint(e.Site, " ", e.Action, ": ", e.Reason)
	}
	who := fmt.Sprintf("%s#%d@%s", e.User, *e.UID, e.Client)
	if e.Refused != "" {
		e.Refused = "refused"
	}
	return strings.Join(strings.Fields(strings.Join([]string{e.Site, e.Protocol, who, e.Action, e.Path, e.To, e.Refused, e.Reason}, " ")), " ") + ";"
}

func TestAccessAudit(t *testing.T) {
	f := openFabric(t)
	hub, ctx := f.Hub.Admin, t.Context()
	east := f.site(t, "east")
	clients := f.clients(t, east, "main")
	must(t, hub.Write(ctx, "main", "/secret", strings.NewReader("not for alice")))
	must(t, hub.SetAccess(ctx, admin.Access{Portal: "main", Path: "/secret", Mode: 0o600}))
	must(t, east.Admin.Mount(ctx, admin.Mount{Portal: "frozen", Dir: filepath.Join(f.Dir, "no-open"), NoOpen: true}))

	// The mounts and sessions are older than the audit. The last portal shows when the site has learned of it.
	_, err := f.Spokefs("portal", "create", "main", "--namespace", "main", "--audit", "--no-root-squash=false", "--socket", f.Hub.Socket())
	must(t, err)
	must(t, hub.SetPortal(ctx, system.Portal{Name: "no-nfs", Namespace: "main", Path: "/", Protocols: []string{"s3"}, Audit: true}))
	harness.Eventually(t, "the site has the portal", func() error { _, err := east.Admin.List(ctx, "no-nfs", "/"); return err })

	t.Run("every protocol", func(t *testing.T) { f.awaitAccesses(t, useEveryProtocol(t, f, clients)...) })

	t.Run("a search by name finds every protocol", func(t *testing.T) {
		page, err := hub.SearchAccesses(ctx, admin.AccessQuery{User: user, Action: "delete"})
		must(t, err)
		for _, protocol := range []string{"fuse", "nfs", "smb", "sftp", "ftp", "http"} {
			if !slices.ContainsFunc(page.Entries, func(e admin.AccessEntry) bool { return e.Protocol == protocol }) {
				t.Errorf("%s is missing", protocol)
			}
		}
	})

	t.Run("callers that are not let in", func(t *testing.T) {
		forged := s3Client{harness.S3(east.Endpoint("s3"), f.key.Access, "not the secret"), ctx, new("main")}
		_, s3Err := forged.Get("forged")
		_, nfsErr := nfsclient.DialAs(east.Endpoint("nfs"), "/no-nfs", uid, gid)
		if s3Err == nil || nfsErr == nil {
			t.Fatal(s3Err, nfsErr)
		}
		f.awaitAccesses(t, "east s3 #4294967295@127.0.0.1 read /forged refused;", "east nfs #1001@127.0.0.1 connect / refused;")
	})

	t.Run("a mount that hides reads", func(t *testing.T) {
		must(t, hub.SetPortal(ctx, system.Portal{Name: "frozen", Namespace: "main", Path: "/", ReadOnly: true, Audit: true}))
		f.awaitAccesses(t, "east fuse #0@ gap / a mount with no-open")
		if err := east.Admin.Mount(ctx, admin.Mount{Portal: "frozen", Dir: filepath.Join(f.Dir, "refused"), NoOpen: true}); err == nil {
			t.Error("an audited portal was mounted with no-open")
		}
	})

	t.Run("the hub is away, and then the node is killed", func(t *testing.T) {
		must(t, f.Hub.Stop())
		forged := s3Client{harness.S3(east.Endpoint("s3"), f.key.Access, "not the secret"), ctx, new("main")}
		forged.Get("while-away")
		must(t, f.Hub.Start(ctx))
		f.awaitAccesses(t, "east s3 #4294967295@127.0.0.1 read /while-away refused;")

		east.Kill()
		must(t, east.Start(ctx))
		f.awaitAccesses(t, "east gap: the node stopped abruptly")
	})
}

// useEveryProtocol works in a directory with each client, and returns what the audit must then have.
func useEveryProtocol(t *testing.T, f *fabric, clients map[string]client) (want []string) {
	byName := "alice#1001@127.0.0.1"
	callers := map[string]string{
		"FUSE": "fuse #1001@", "NFS": "nfs #1001@127.0.0.1", "S3": "s3 " + f.key.Access + "#1001@127.0.0.1", "SMB": "smb #1001@",
		"SFTP": "sftp " + byName, "FTP": "ftp " + byName, "files API": "http " + byName, "WebDAV": "http " + byName,
		"NFS4": "nfs #1001@127.0.0.1",
	}
	for _, protocol := range protocols {
		c, dir := clients[protocol], strings.ReplaceAll(protocol, " ", "-")
		expect := func(format string) {
			want = append(want, "east "+callers[protocol]+" "+strings.ReplaceAll(format, "DIR", dir)+";")
		}
		must(t, c.Mkdir(dir))
		must(t, c.Put(dir+"/old", random(100_000)))
		must(t, c.Rename(dir+"/old", dir+"/kept"))
		must(t, c.Put(dir+"/gone", random(1)))
		must(t, c.Remove(dir+"/gone"))
		_, err := c.Get(dir + "/kept")
		must(t, err)
		if _, err := c.Get("secret"); err == nil {
			t.Errorf("%s reads the secret", protocol)
		}
		for _, format := range []string{"create /DIR", "write /DIR/old", "read /DIR/kept", "delete /DIR/gone"} {
			expect(format)
		}
		if protocol != "S3" {
			expect("rename /DIR/old /DIR/kept")
		}
		if protocol != "FUSE" && protocol != "SMB" { // the kernel refuses without asking
			expect("read /secret refused")
		}
	}
	return want
}
