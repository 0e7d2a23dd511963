package matrix

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
	"github.com/spokefs/spokefs/e2e/nfsclient"
	"github.com/spokefs/spokefs/fabric/admin"
	"github.com/spokefs/spokefs/fabric/system"
)

// unpublished returns how many files and operations only a spoke has.
func unpublished(t *testing.T, n *harness.Node) (count int) {
	t.Helper()
	status, err := n.Admin.Status(t.Context())
	must(t, err)
	for _, namespace := range status.Namespaces {
		count += namespace.Dirty + namespace.Steps
	}
	return count
}

// Once a change is acknowledged as docs/consistency.md describes, its spoke has nothing that the hub lacks. At the end the
// spoke is lost with its disk.
func TestAcknowledgedChangesSurviveTheirSpoke(t *testing.T) {
	f, ctx := openFabricWith(t, harness.Spec{Lease: 5 * time.Second}), t.Context()
	must(t, f.Hub.Admin.SetPortal(ctx, system.Portal{Name: "synced", Namespace: "main", Path: "/", SyncOnClose: true}))
	east := f.site(t, "east")
	clients := f.clients(t, east, "synced")
	want := map[string][]byte{}
	for _, protocol := range protocols {
		c, dir, content := clients[protocol], "by "+protocol, random(100<<10)
		for _, change := range []struct {
			name string
			data bool
			do   func() error
		}{
			{"mkdir", false, func() error { return c.Mkdir(dir) }},
			{"create", true, func() error { return c.Put(dir+"/a", random(200<<10)) }},
			{"create empty", true, func() error { return c.Put(dir+"/b", nil) }},
			{"rename", false, func() error { return c.Rename(dir+"/a", dir+"/c") }},
			{"remove", false, func() error { return c.Remove(dir + "/b") }},
			{"overwrite", true, func() error { return c.Put(dir+"/c", content) }},
		} {
			must(t, change.do())
			if !change.data && (protocol == "FUSE" || protocol == "SMB") {
				continue // their names last from the next sync on
			}
			if n := unpublished(t, east); n > 0 {
				t.Errorf("%s: after the reply to %s, %d changes are only at the spoke", protocol, change.name, n)
			}
		}
		want[dir] = content
	}
	east.Kill()
	must(t, syscall.Unmount(filepath.Join(f.Dir, "east-synced"), syscall.MNT_DETACH))
	must(t, os.RemoveAll(filepath.Join(east.Data(), "namespaces")))
	for dir, content := range want {
		var got bytes.Buffer
		if err := f.Hub.Admin.Read(ctx, "main", "/"+dir+"/c", &got); err != nil || !bytes.Equal(got.Bytes(), content) {
			t.Errorf("%s: the hub has %d bytes: %v", dir, got.Len(), err)
		}
		for _, gone := range []string{"a", "b"} {
			if f.Hub.Admin.Read(ctx, "main", "/"+dir+"/"+gone, &got) == nil {
				t.Errorf("%s: the hub still has %s", dir, gone)
			}
		}
	}
}

// Each step after which a node may be switched off waits for the files that were closed without fsync.
func TestLastStepsWaitForClosedFiles(t *testing.T) {
	harness.Root(t)
	for name, value := range map[string]string{"SLURM_JOB_ID": "1", "SLURM_JOB_UID": "0", "SLURM_JOB_GID": "0", "SLURMD_NODENAME": "n"} {
		t.Setenv(name, value)
	}
	w, ctx := harness.Open(t, harness.Spec{}), t.Context()
	n, err := w.Join(ctx, "east", harness.Spec{Wan: "20ms,16mbit"})
	must(t, err)
	dir := filepath.Join(w.Dir, "mount")
	must(t, n.Mount(ctx, dir))
	for _, step := range [][]string{
		{"slurm", "epilog", "--socket", n.Socket(), "--state", t.TempDir()},
		{"spoke", "drain", "--socket", n.Socket()},
		{"umount", dir},
	} {
		must(t, os.WriteFile(filepath.Join(dir, step[0]), random(2<<20), 0o644))
		if out, err := w.Spokefs(step...); err != nil {
			t.Fatalf("%s: %v\n%s", step, err, out)
		}
		machine, _ := os.Hostname()
		if out, err := w.Spokefs("spoke", "drain", "--check", "--socket", n.Socket()); err != nil || !bytes.Contains(out, []byte(machine)) {
			t.Errorf("after %s: %v\n%s", step, err, out)
		}
		if left := unpublished(t, n); left > 0 {
			t.Errorf("after %s, %d changes are only at the spoke", step, left)
		}
	}
}

func TestUmountWaitsAfterThePortalIsRemoved(t *testing.T) {
	harness.Root(t)
	w, ctx := harness.Open(t, harness.Spec{}), t.Context()
	must(t, w.Hub.Admin.SetPortal(ctx, system.Portal{Name: "project", Namespace: "main", Path: "/"}))
	n, err := w.Join(ctx, "east", harness.Spec{Wan: "20ms,8mbit"})
	must(t, err)
	dir := filepath.Join(w.Dir, "mount")
	must(t, n.Admin.Mount(ctx, admin.Mount{Portal: "project", Dir: dir}))
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_FORCE|syscall.MNT_DETACH) })
	must(t, os.WriteFile(filepath.Join(dir, "file"), random(4<<20), 0o644))
	must(t, w.Hub.Admin.RemovePortal(ctx, "project"))
	harness.Eventually(t, "the mount refuses", func() error {
		if _, err := os.ReadDir(dir); !errors.Is(err, syscall.EACCES) {
			return fmt.Errorf("listing: %v", err)
		}
		return nil
	})
	if out, err := w.Spokefs("umount", dir); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if left := unpublished(t, n); left > 0 {
		t.Errorf("%d changes are only at the spoke", left)
	}
}

// A spoke restarts while a hub that it has attached is down. No protocol says that the hub's portal is gone.
func TestAnOutageLooksLikeOne(t *testing.T) {
	f, eu, ctx := openFabric(t), harness.Open(t, harness.Spec{}), t.Context()
	keeper := f.NewKeeper("keeper")
	must(t, keeper.Start(ctx))
	t.Cleanup(keeper.Kill)
	n := f.siteWith(t, "east", keeper.Config()+"\n")
	must(t, eu.Hub.Admin.Write(ctx, "main", "/file", bytes.NewReader([]byte("content"))))
	token, err := eu.Spokefs("spoke", "token", "east", "--namespace", "main", "--socket", eu.Hub.Socket())
	must(t, err)
	_, err = n.Admin.AttachHub(ctx, admin.Attach{Name: "eu", Token: string(bytes.TrimSpace(token))})
	must(t, err)
	dir := filepath.Join(f.Dir, "mount")
	must(t, n.Admin.Mount(ctx, admin.Mount{Portal: "eu-main", Dir: dir}))
	t.Cleanup(func() { syscall.Unmount(dir, syscall.MNT_FORCE|syscall.MNT_DETACH) })
	eu.Hub.Kill()
	n.Kill()
	must(t, n.Start(ctx))

	reading, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	var read bytes.Buffer
	cat := exec.CommandContext(reading, "cat", filepath.Join(dir, "file"))
	cat.Stdout, cat.Stderr = &read, &read
	must(t, cat.Start())
	get := func(c client) error {
		_, err := c.Get("file")
		return err
	}
	mounted := make(chan error, 1)
	go func() {
		nfs, err := nfsclient.DialAs(n.Endpoint("nfs"), "/eu-main", uid, gid)
		for err != nil && !strings.Contains(err.Error(), "mount stat") && reading.Err() == nil { // as mount.nfs does after a timeout
			nfs, err = nfsclient.DialAs(n.Endpoint("nfs"), "/eu-main", uid, gid)
		}
		if err == nil {
			nfs.Close()
		}
		mounted <- err
	}()
	ftp := func() client { return inPortal{harness.DialFTP(t, n.Endpoint("ftp"), user, password), "eu-main"} }
	s3 := s3Client{harness.S3(n.Endpoint("s3"), f.key.Access, f.key.Secret), ctx, new("eu-main")}
	for protocol, c := range map[string]struct {
		err  error
		says string
	}{
		"S3":         {get(s3), "503"},
		"SFTP":       {get(inPortal{harness.DialSFTP(t, n.Endpoint("sftp"), user, password), "eu-main"}), "try again"},
		"FTP":        {get(ftp()), "^421 .*try again"},
		"FTP upload": {ftp().Put("new", nil), "^421 .*try again"},
		"files API":  {get(inPortal{harness.DialHTTP(t, n.Endpoint("http"), user, password), "eu-main"}), "503"},
		"WebDAV":     {get(inPortal{harness.DialDAV(t, n.Endpoint("http"), user, password), "eu-main"}), "503"},
		"admin":      {n.Admin.Read(ctx, "eu-main", "/file", io.Discard), "unavailable"},
	} {
		if c.err == nil || !regexp.MustCompile(c.says).MatchString(c.err.Error()) {
			t.Errorf("%s: %v, want %s", protocol, c.err, c.says)
		}
	}
	awaitFinding(t, n, "SpokefsAttachedHubUnreachable")

	must(t, eu.Hub.Start(ctx))
	if err := cat.Wait(); err != nil || read.String() != "content" {
		t.Errorf("FUSE: %q, %v", read.String(), err)
	}
	if err := <-mounted; err != nil {
		t.Errorf("NFS: %v", err)
	}
}

func awaitFinding(t *testing.T, n *harness.Node, code string) {
	t.Helper()
	harness.Eventually(t, "status reports "+code, func() error {
		status, err := n.Admin.Status(t.Context())
		if err == nil && !slices.ContainsFunc(status.Findings, func(f admin.Finding) bool { return f.Code == code }) {
			return errors.New("it does not")
		}
		return err
	})
}
