package transfer

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/spokefs/spokefs/e2e/harness"
)

// dialRaw connects to an endpoint without speaking its protocol. The deadline is far below the default idle time.
func dialRaw(t *testing.T, n *harness.Node, protocol string) net.Conn {
	conn, err := net.Dial("tcp", strings.TrimPrefix(n.Endpoint(protocol), "https://"))
	must(t, err)
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(45 * time.Second))
	return conn
}

// untilClosed returns what the server sends before it closes the connection.
func untilClosed(t *testing.T, conn net.Conn) string {
	t.Helper()
	got, err := io.ReadAll(conn)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection stays open after %q", got)
	}
	return string(got)
}

func TestConnectionsAreLimited(t *testing.T) {
	t.Parallel()
	w := openWorld(t, "", fronts("max_connections = 2"))
	for protocol, signIn := range map[string]func(addr string) error{
		"sftp": func(addr string) error { _, err := harness.OpenSSH(t, addr, "alice", password); return err },
		"ftp":  func(addr string) error { _, err := harness.OpenFTP(t, addr, "alice", password); return err },
		"http": func(addr string) error { _, err := harness.DialHTTP(t, addr, "alice", password).List("/"); return err },
	} {
		first, _ := dialRaw(t, w.west, protocol), dialRaw(t, w.west, protocol)
		if got := untilClosed(t, dialRaw(t, w.west, protocol)); got != "" {
			t.Errorf("%s: the third connection gets %q", protocol, got)
		}
		first.Close()
		harness.Eventually(t, protocol+" has room again", func() error { return signIn(w.west.Endpoint(protocol)) })
	}
}

func TestIdleClientsAreDropped(t *testing.T) {
	t.Parallel()
	w := openWorld(t, fronts(""), fronts("idle_timeout = '1s'"))
	webAs(t, w.hub, "alice").expect(201, "PUT files/main/file old")
	ftp, stalled := dialRaw(t, w.west, "ftp"), webAs(t, w.west, "alice").startPut("/dav/main/file", []byte("new"), 1, "")
	ssh, err := harness.OpenSSH(t, w.west.Endpoint("sftp"), "alice", password)
	must(t, err)
	harness.Eventually(t, "SFTP drops a client that sends only keep-alives", func() error {
		_, _, err := ssh.SendRequest("keepalive@openssh.com", true, nil)
		return unless(err != nil)
	})
	untilClosed(t, ftp)
	stalled.SetDeadline(time.Now().Add(45 * time.Second))
	untilClosed(t, stalled)
	webAs(t, w.hub, "alice").reads("files/main/file", "old")
}

func TestLimitsOfRequests(t *testing.T) {
	t.Parallel()
	w := openWorld(t, "", fronts("")+"max_upload = '1MiB'")
	alice := webAs(t, w.west, "alice")
	alice.expect(201, "PUT files/main/file "+strings.Repeat("x", 1<<20))
	contains(t, untilClosed(t, alice.startPut("/dav/main/file", nil, 1<<20+1, "Expect: 100-continue\r\n")), "413", "at most 1048576 bytes")
	// Without a length, the server may close the connection before the client has read the answer.
	if resp, _, err := alice.Do("PUT", "/dav/main/file", io.MultiReader(bytes.NewReader(random(1<<20+1)))); err == nil && resp.StatusCode != 413 {
		t.Errorf("too long, without a length: %s", resp.Status)
	}
	alice.reads("files/main/file", strings.Repeat("x", 1<<20))

	client := harness.OpenSFTP(t, w.west.Endpoint("sftp"), "alice", password)
	for i := range 257 {
		if _, err := client.Open("main/file"); (err == nil) != (i < 256) {
			t.Fatalf("handle %d: %v", i, err)
		}
	}

	plain := dialRaw(t, w.west, "ftp")
	fmt.Fprintf(plain, "PASS %s\r\n", password)
	contains(t, untilClosed(t, plain), "421", "TLS is required")
}

func TestFailedSignInsAreLimited(t *testing.T) {
	t.Parallel()
	w := openWorld(t, "", fronts(""))
	guesser, guesses := webAs(t, w.west, "alice"), 0
	for limited := false; !limited; guesses++ {
		guesser.Password = fmt.Sprint("wrong password ", guesses)
		resp, _, err := guesser.Do("GET", "/dav/", nil)
		if err != nil || guesses == 100 || resp.StatusCode != 401 && resp.StatusCode != 429 {
			t.Fatalf("guess %d: %v, %v", guesses, resp, err)
		}
		limited = resp.Header.Get("Retry-After") != ""
	}
	if guesses <= 10 {
		t.Errorf("limited after %d guesses", guesses-1)
	}
	harness.Eventually(t, "FTP shares the limit", func() error {
		_, err := harness.OpenFTP(t, w.west.Endpoint("ftp"), "alice", "wrong again")
		return unless(strings.Contains(fmt.Sprint(err), "too many failed sign-ins"))
	})
	w.at(t, w.west).sftp("ls main") // a key still works
	if w.west.Logged("wrong password ") {
		t.Error("the log has a password")
	}
}

func TestClientsRecognizeANode(t *testing.T) {
	t.Parallel()
	w := openWorld(t, "", fronts(""))
	s := w.at(t, w.west)
	s.sftp("ls") // records the host key; another one is refused from now on
	certificate, err := os.ReadFile(s.certificate())
	must(t, err)
	s.write("first.crt", certificate)
	must(t, w.west.Stop())
	must(t, w.west.Start(t.Context()))

	own := fmt.Sprintf("cert_file = '%s/tls/files.crt'\nkey_file = '%[1]s/tls/files.key'", w.west.Data())
	sibling, err := w.JoinSpoke(t.Context(), "west", "sibling", harness.Spec{Config: fmt.Sprintf(
		"[spoke.sftp]\nlisten = '127.0.0.1:0'\nhost_key_file = '%s/ssh_host_key'\n[spoke.http]\nlisten = '127.0.0.1:0'\n%s", w.west.Data(), own)})
	must(t, err)
	for _, s.node = range []*harness.Node{w.west, sibling} {
		s.sftp("ls")
		s.run("curl", "-q", "-sSf", "--cacert", "first.crt", "-u", "alice:"+password, s.node.Endpoint("http")+"/api/v1/list/")
	}
}
